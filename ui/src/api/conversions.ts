// Has the server convert app files, with the CLI's own code.
import { useEffect, useState } from "preact/hooks";
import { usePolled } from "../lib/poll.ts";
import { ask } from "./client.ts";
import type { Resource } from "./resource.ts";
import type { AppFileRequest, CommandRequest, Expansion, GeneratedAppFile, PromotionRequest, SingleDefinition } from "./types.ts";

/** The body of a deploy request. */
export type DeployBody = NonNullable<Expansion["request"]>;

export const expandAppFile = (request: AppFileRequest): Promise<Expansion> => ask("POST", "/v3/convert/app-file", request);
export const expandRelease = (request: PromotionRequest): Promise<Expansion> => ask("POST", "/v3/convert/release", request);
export const importCompose = (text: string): Promise<GeneratedAppFile> => ask("POST", "/v3/convert/compose", { text });
export const oneOffJob = (request: CommandRequest): Promise<SingleDefinition> => ask("POST", "/v3/convert/command", request);

/** A definition as the text of an app file. Without a definition, nothing is requested. */
export function useAppFile(app: object | undefined): Resource<string> {
  const write = async (): Promise<string | undefined> => app && (await ask<GeneratedAppFile>("POST", "/v3/convert/definition", { app })).text;
  const [retries, setRetries] = useState(false);
  const { value, error } = usePolled(JSON.stringify(app ?? null), write, retries);
  useEffect(() => setRetries(error !== undefined && (error.isUnclear || error.status >= 500)), [error]);
  return { value, error };
}
