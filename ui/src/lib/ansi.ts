// Splits a log line at its ANSI colour codes.

export interface Run {
  text: string;
  /** The standard colour, from 0 (black) to 7 (white). Absent for the default. */
  color?: number;
}

/** A line has at most this many runs. The last one takes the rest. */
const RUNS_MAX = 100;

// biome-ignore lint/suspicious/noControlCharactersInRegex: a colour code starts with the escape character.
const COLOR_CODE = /\u001b\[([\d;]*)m/g;

function applyCodes(color: number | undefined, codes: number[]): number | undefined {
  let next = color;
  for (let at = 0; at < codes.length; at++) {
    const code = codes[at]!;
    if (code === 0 || code === 38 || code === 39) next = undefined;
    else if ((code >= 30 && code <= 37) || (code >= 90 && code <= 97)) next = code % 10;
    // Skip the arguments of an indexed or RGB colour.
    if (code === 38 || code === 48) at += codes[at + 1] === 5 ? 2 : 4;
  }
  return next;
}

export function colorRuns(line: string): Run[] {
  const runs: Run[] = [];
  let color: number | undefined;
  let end = 0;
  for (const found of line.matchAll(COLOR_CODE)) {
    if (runs.length === RUNS_MAX - 1) break;
    if (found.index > end) runs.push({ text: line.slice(end, found.index), color });
    color = applyCodes(color, found[1]!.split(";").map(Number));
    end = found.index + found[0].length;
  }
  return end < line.length ? [...runs, { text: line.slice(end), color }] : runs;
}
