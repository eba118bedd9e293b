// Reads and writes NAME=value text in `.env` syntax. Reading what was written returns the same names and values.

export type Pair = [name: string, value: string];

export interface ParsedPairs {
  pairs: Pair[];
  /** Places where the result may surprise the user. */
  warnings: string[];
}

const UNESCAPED: Record<string, string> = { n: "\n", r: "\r", t: "\t", '"': '"', "\\": "\\", $: "$" };

const SKIPPED = /(?:\s+|#[^\n]*)*/y;
const NAME = /(?:export[ \t]+(?=[^\s=]))?(?:"((?:[^"\\]|\\.)*)"|([^\s="'#][^\s=]*))[ \t]*=/sy;
const QUOTED = /[ \t]*(?:"((?:[^"\\]|\\.)*)"|'([^']*)')/sy;
const REST_OF_LINE = /[^\n]*/y;

const decodeEscapes = (text: string): string => text.replace(/\\(.)/gs, (whole, char: string) => UNESCAPED[char] ?? whole);

/** Line breaks stay as they are, for legibility. Browsers do not keep a carriage return in a text area. */
const quote = (text: string): string => `"${text.replace(/["\\]/g, "\\$&").replaceAll("\r", "\\r")}"`;

/** Prints one entry per line, with quotes only where they are needed. */
export function printPairs(pairs: Pair[]): string {
  const name = (it: string): string => (/^[^\s="'#][^\s=]*$/.test(it) ? it : quote(it));
  const value = (it: string): string => (/^[\s"']|\s$|\s#|[\r\n]/.test(it) ? quote(it) : it);
  return pairs.map((it) => `${name(it[0])}=${value(it[1])}`).join("\n");
}

/** Parses `text`. Throws, with the line number, on anything that it would have to guess. */
export function parsePairs(text: string): ParsedPairs {
  const values = new Map<string, string>();
  const warnings: string[] = [];
  let at = 0;
  let line = 1;
  const take = (pattern: RegExp): RegExpExecArray | null => {
    pattern.lastIndex = at;
    const match = pattern.exec(text);
    at += match?.[0].length ?? 0;
    line += (match?.[0] ?? "").split("\n").length - 1;
    return match;
  };
  for (take(SKIPPED); at < text.length; take(SKIPPED)) {
    const where = `Line ${line}`;
    const key = take(NAME);
    if (!key) throw new Error(`${where}: expected NAME=value. Put a value that spans several lines in quotes.`);
    const name = key[2] ?? decodeEscapes(key[1]!);
    if (values.has(name)) throw new Error(`${where}: ${name} is set twice.`);
    const quoted = take(QUOTED);
    const rest = take(REST_OF_LINE)![0];
    if (quoted) {
      if (!/^\s*(#|$)/.test(rest)) throw new Error(`${where}: unexpected text after the closing quote of ${name}.`);
      values.set(name, quoted[2] ?? decodeEscapes(quoted[1]!));
    } else {
      if (/^[ \t]*["']/.test(rest)) throw new Error(`${where}: the quote in the value of ${name} is not closed.`);
      const comment = rest.search(/\s#/);
      if (comment >= 0) warnings.push(`${where}: the text from # on is a comment. Quote the value of ${name} to keep it.`);
      values.set(name, (comment < 0 ? rest : rest.slice(0, comment)).trim());
    }
  }
  return { pairs: [...values], warnings };
}
