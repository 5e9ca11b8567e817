import { endpoint, get } from "../api/client";
import { TopicReport } from "../api/generated";
import { usePoll } from "../api/poll";

/** The names of the first topics, as suggestions for a field. */
export function useTopicNames(): string[] {
  const url = endpoint(["topics"], { limit: 200 });
  return usePoll(url, (signal) => get<TopicReport[]>(url, signal), {}).data?.map(({ name }) => name) ?? [];
}
