import { endpoint, get } from "../api/client";
import { usePoll } from "../api/poll";
import { Topic } from "../api/types";

/** The names of the first topics, as suggestions for a field. */
export function useTopicNames(): string[] {
  const url = endpoint(["topics"], { limit: 200 });
  return usePoll(url, (signal) => get<Topic[]>(url, signal), {}).data?.map(({ name }) => name) ?? [];
}
