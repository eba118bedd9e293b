// The directories that `ekiden apply` has applied. No stream reports them.
import { type Resource, useResource } from "./resource.ts";
import type { AppliedDirectory, AppliedDirectoryList } from "./types.ts";

export function useDirectories(): Resource<AppliedDirectory[]> {
  const { value, error } = useResource<AppliedDirectoryList>("/v3/directories");
  return { value: value?.directories, error };
}
