// Reads and destroys persistent volumes.
import { usePolled } from "../lib/poll.ts";
import { ask } from "./client.ts";
import { ApiError } from "./refusal.ts";
import type { StoredVolume as Volume, VolumeList } from "./types.ts";

/** `app` is an app or a group. */
export type VolumeFilter = { app?: string; node?: string };

export const readVolumes = (filter: VolumeFilter): Promise<VolumeList> => ask<VolumeList>("GET", `/v3/volumes?${new URLSearchParams(filter)}`);

/** The volumes that match the filter, kept current. */
export const useVolumes = (filter: VolumeFilter): { value: VolumeList | undefined; error: ApiError | undefined } =>
  usePolled(JSON.stringify(filter), () => readVolumes(filter), true);

/** The volumes of exactly this app that still hold data. */
export const volumesOf = (app: string, list: VolumeList | undefined): Volume[] => (list?.volumes ?? []).filter((it) => it.app === app && it.status !== "destroying");

/** Destroys a volume. It is not an error if the volume is already gone. */
export async function destroyVolume(id: string): Promise<void> {
  try {
    await ask("DELETE", `/v3/volumes/${encodeURIComponent(id)}`);
  } catch (error) {
    if (!(error instanceof ApiError) || error.status !== 404) throw error;
  }
}
