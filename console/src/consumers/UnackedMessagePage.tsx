import { endpoint, get } from "../api/client";
import { ConsumerDocument, MessagePage, Path, UnackedList } from "../api/generated";
import { usePoll } from "../api/poll";
import { plural } from "../components/format";
import { PageHeader, Panel } from "../components/Layout";
import { Empty, Loaded } from "../components/Status";
import { StoringTopic } from "../messages/DeleteMessage";
import { MessageDetail } from "../messages/MessageList";
import { prepare } from "../messages/payload";
import { href } from "../shell/route";
import { useSession } from "../shell/session";
import { UnackedActions } from "./UnackedActions";

/** One message of a consumer, with the buttons for it while it is not acknowledged. */
export function UnackedMessagePage({ topic, name, sequence }: { topic: string; name: string; sequence: number }) {
  const { canChange } = useSession();
  const url = endpoint(["topics", topic, "history"], { from: sequence, limit: 1 });
  const stored = usePoll(url, async (signal) => {
    const { messages } = await get<MessagePage>(url, signal);
    return messages.filter((message) => message.sequence === sequence).map(prepare);
  }, {});
  const path: Path = ["topics", topic, "consumers", name];
  const state = usePoll(url, async (signal) => {
    const [consumer, { messages }] = await Promise.all([
      get<ConsumerDocument>(endpoint(path), signal),
      get<UnackedList>(endpoint([...path, "unacked"], { from: sequence, limit: 1 }), signal),
    ]);
    return { consumer, message: messages.find((message) => message.sequence === sequence) };
  }, { intervalMs: 1000 }).data;

  const separator = <span className="crumb"> / </span>;
  const title = (
    <>
      <a className="crumb" href={href("consumers", topic, name)}>{name}</a>{separator}Message {sequence}
    </>
  );
  const description = state && (state.message
    ? `This message of ${topic} was delivered ${plural(state.message.deliveries, "time")}, and is not acknowledged.`
    : `This message of ${topic} does not wait for an acknowledgement.`);
  return (
    <div className="page">
      <PageHeader title={title} description={description}>
        {canChange && state?.message && <UnackedActions consumer={state.consumer} message={state.message} />}
      </PageHeader>
      <Panel>
        <Loaded polled={stored} noun="the message">
          {([message]) => message
            ? <StoringTopic.Provider value={topic}><MessageDetail message={message} /></StoringTopic.Provider>
            : <Empty title={`The topic ${topic} has no message ${sequence}`}>It may have been deleted.</Empty>}
        </Loaded>
      </Panel>
    </div>
  );
}
