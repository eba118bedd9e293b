// Suggests the keys and values that a JSON Schema allows at a position in YAML text.
//
// Text that is being typed is rarely valid YAML, so this reads indentation and brackets instead of parsing it.

export interface Schema {
  $ref?: string;
  anyOf?: Schema[];
  oneOf?: Schema[];
  type?: string | string[];
  description?: string;
  enum?: unknown[];
  const?: unknown;
  properties?: Record<string, Schema>;
  additionalProperties?: Schema | boolean;
  items?: Schema;
  definitions?: Record<string, Schema>;
}

export interface Suggestion {
  label: string;
  /** The text to insert. */
  apply: string;
  info?: string;
}

/** A key, or `null` for an item of a list. */
type Step = string | null;

interface Position {
  path: Step[];
  /** Whether the text at the position is a key of the map at `path`, a value at `path`, or can be either. */
  expects: "key" | "value" | "either";
  /** The keys that the map already has. */
  siblings: string[];
}

/** A key or a list item of a block, with the column at which it starts. */
interface Node {
  column: number;
  step: Step;
}

const KEY = /^(?:"([^"]*)"|'([^']*)'|([^\s"'{[#][^\s]*?)):(?:\s+|$)/;
const isBlank = (line: string): boolean => /^\s*(#|$)/.test(line);

/** Reads the dashes and the key that start a line. `rest` is the text after them, and `column` is where the key starts or would start. */
function readLine(line: string): { nodes: Node[]; column: number; rest: string } {
  const lead = /^ *(?:- +)*/.exec(line)![0];
  const nodes: Node[] = [...lead.matchAll(/-/g)].map((it) => ({ column: it.index, step: null }));
  const key = KEY.exec(line.slice(lead.length));
  if (key) nodes.push({ column: lead.length, step: key[1] ?? key[2] ?? key[3]! });
  return { nodes, column: lead.length, rest: line.slice(lead.length + (key?.[0].length ?? 0)) };
}

/** A list may start in the column of its key. */
const contains = (outer: Node, inner: Node): boolean => outer.column < inner.column || (outer.column === inner.column && outer.step !== null && inner.step === null);

/** The keys in `column`, up to the end of their map. */
function keysAt(lines: string[], column: number, isUpwards: boolean): string[] {
  const keys: string[] = [];
  for (const line of lines.filter((it) => !isBlank(it))) {
    const { nodes, column: own } = readLine(line);
    const isOutside = line.search(/\S/) < column;
    const key = nodes.at(-1)?.step;
    // The first key of a list item shares its line with the dash.
    if (own === column && key && (!isOutside || isUpwards)) keys.push(key);
    if (isOutside) break;
  }
  return keys;
}

/** Follows the brackets of a value on one line. Returns nothing within a string or a comment, or after a complete value. */
function inFlow(text: string, path: Step[]): Position | undefined {
  const open: { isMap: boolean; step: Step | undefined; keys: string[] }[] = [];
  let scalar = "";
  for (const [token] of text.matchAll(/"(?:[^"\\]|\\.)*"|'[^']*'|:\s| #|./g)) {
    const top = open.at(-1);
    if (token === '"' || token === "'" || token === " #" || (!top && scalar !== "")) return undefined;
    if (token === "{" || token === "[") open.push({ isMap: token === "{", step: token === "{" ? undefined : null, keys: [] });
    else if (top && (token === "}" || token === "]")) open.pop();
    else if (top?.isMap && token === ",") top.step = undefined;
    else if (top?.isMap && /^:\s$/.test(token)) {
      top.step = scalar.replace(/^["']|["']$/g, "");
      top.keys.push(top.step);
    }
    scalar = /^([{[,]|:\s)$/.test(token) && open.length > 0 ? "" : scalar + token.trim();
  }
  if (scalar !== "") return undefined;
  const top = open.at(-1);
  const steps = open.flatMap((it) => (it.step === undefined ? [] : [it.step]));
  return { path: [...path, ...steps], expects: top && top.step === undefined ? "key" : "value", siblings: top?.keys ?? [] };
}

function locate(before: string, after: string): Position | undefined {
  const above = before.split(/\r?\n/);
  const { nodes, column, rest } = readLine(above.pop()!);
  let open: Node[] = [];
  const enter = (node: Node): void => {
    open = [...open.filter((it) => contains(it, node)), node];
  };
  /** The column of the key whose block of text is being read. */
  let textColumn: number | undefined;
  for (const line of above.filter((it) => !isBlank(it))) {
    if (textColumn !== undefined && line.search(/\S/) > textColumn) continue;
    const read = readLine(line);
    read.nodes.forEach(enter);
    textColumn = /^[|>]/.test(read.rest) ? read.nodes.at(-1)?.column : undefined;
  }
  if (textColumn !== undefined && (nodes[0]?.column ?? column) > textColumn) return undefined;
  nodes.forEach(enter);
  const last = nodes.at(-1);
  if (last?.step || rest !== "") return inFlow(rest, open.filter((it) => it.column < column || it === last).map((it) => it.step));
  const siblings = [...(last ? [] : keysAt(above.reverse(), column, true)), ...keysAt(after.split(/\r?\n/).slice(1), column, false)];
  return { path: open.filter((it) => it.column < column).map((it) => it.step), expects: last ? "either" : "key", siblings };
}

/** A schema's alternatives, with its references resolved. */
function alternatives(schema: Schema | boolean | undefined, root: Schema): Schema[] {
  if (typeof schema !== "object") return [];
  if (schema.$ref) return alternatives(root.definitions?.[schema.$ref.replace("#/definitions/", "")], root);
  return [schema, ...[...(schema.anyOf ?? []), ...(schema.oneOf ?? [])].flatMap((it) => alternatives(it, root))];
}

function child(schema: Schema, step: Step): Schema | boolean | undefined {
  if (step === null) return schema.items;
  return schema.properties && Object.hasOwn(schema.properties, step) ? schema.properties[step] : schema.additionalProperties;
}

function valuesOf(schema: Schema): string[] {
  const fixed = schema.enum ?? (schema.const !== undefined ? [schema.const] : schema.type === "boolean" ? [true, false] : []);
  return fixed.filter((it) => it !== null).map(String);
}

/** The suggestions at `offset`. They replace the text from `from` to `offset`. */
export function suggest(root: Schema, text: string, offset: number): { from: number; options: Suggestion[] } {
  let from = offset;
  while (from > 0 && /[\w.-]/.test(text[from - 1]!)) from--;
  const after = text.slice(offset);
  const position = text.slice(from, offset) === "-" ? undefined : locate(text.slice(0, from).replace(/^\uFEFF/, ""), after);
  if (!position || text[from - 1] === ":") return { from, options: [] };
  const schemas = position.path.reduce((found, step) => found.flatMap((it) => alternatives(child(it, step), root)), alternatives(root, root));
  const colon = /^[\w.-]*:/.test(after) ? "" : ": ";
  const keys = position.expects === "value" ? [] : schemas.flatMap((it) => Object.entries(it.properties ?? {})).filter(([name]) => !position.siblings.includes(name));
  const values = position.expects === "key" ? [] : schemas.flatMap(valuesOf);
  const options: Suggestion[] = [...keys.map(([label, it]) => ({ label, apply: label + colon, info: it.description })), ...values.map((label) => ({ label, apply: label }))];
  return { from, options: options.filter((it, n) => options.findIndex(({ label }) => label === it.label) === n) };
}
