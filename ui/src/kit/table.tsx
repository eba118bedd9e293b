// A table that is described by its columns.
import type { ComponentChildren } from "preact";
import { Scroll } from "../parts/parts.tsx";

export interface Column<T> {
  /** Empty for a column of buttons. */
  title: string;
  cell: (row: T) => ComponentChildren;
  class?: string;
}

interface Props<T> {
  label: string;
  rows: readonly T[];
  keyOf: (row: T) => string;
  /** The first column names its row. */
  columns: Column<T>[];
}

export function Table<T>({ label, rows, keyOf, columns }: Props<T>) {
  return (
    <Scroll label={label}>
      <table>
        <thead>
          <tr>{columns.map((it) => (it.title ? <th key={it.title} scope="col" class={it.class}>{it.title}</th> : <td key="" />))}</tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={keyOf(row)}>
              {columns.map((it, n) => (
                n === 0 ? <th key={it.title} scope="row" class={it.class}>{it.cell(row)}</th>
                : it.title ? <td key={it.title} class={it.class}>{it.cell(row)}</td>
                : <td key=""><span class="actions">{it.cell(row)}</span></td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </Scroll>
  );
}
