import { endpoint, get, hasStatus } from "../api/client";
import { ConsumerConfig, ConsumerDocument, ConsumerSettingRow } from "../api/generated";
import { usePoll } from "../api/poll";
import { ConsumerCharts } from "../charts/ConsumerCharts";
import { capitalize, formatCount, formatMs, formatTime, missing } from "../components/format";
import { Fact, Facts, PageHeader, Panel } from "../components/Layout";
import { Badge, Empty, Loaded, Notice, withCode } from "../components/Status";
import { href } from "../shell/route";
import { useSession } from "../shell/session";
import { activityFacts, BacklogWarning } from "./Backlog";
import { isOfQueue, useCondition } from "./conditions";
import { ConsumerActions } from "./ConsumerActions";
import { unusualValues, useSettings } from "./settings";
import { UnackedMessages } from "./UnackedMessages";
import { WaitingKeys } from "./WaitingKeys";

export function ConsumerPage({ topic, name }: { topic: string; name: string }) {
  const { canChange } = useSession();
  const url = endpoint(["topics", topic, "consumers", name]);
  const polled = usePoll(url, (signal) => get<ConsumerDocument>(url, signal), { intervalMs: 1000 });
  if (hasStatus(polled.error, 404)) {
    return (
      <Empty title={`The topic ${topic} has no consumer ${name}`}>
        <a href={href("consumers")}>Show all consumers</a>
      </Empty>
    );
  }

  const separator = <span className="crumb"> / </span>;
  const title = (
    <>
      <a className="crumb" href={href("consumers")}>Consumers</a>{separator}
      <a className="crumb" href={href("topics", topic, "consumers")}>{topic}</a>{separator}{name}
    </>
  );
  return (
    <div className="page">
      <PageHeader title={title} description={polled.data?.config.description}>
        {canChange && polled.data && <ConsumerActions consumer={polled.data} />}
      </PageHeader>
      <Loaded polled={polled} noun="the consumer">{(consumer) => <Details consumer={consumer} />}</Loaded>
    </div>
  );
}

function Details({ consumer }: { consumer: ConsumerDocument }) {
  const { config, delivered, ack_floor: floor } = consumer;
  const { rows } = useSettings();
  const condition = useCondition(consumer);
  const time = (value?: string) => (value ? formatTime(value) : missing);
  return (
    <div className="page">
      <p className="card consumer-state">
        <BacklogWarning activity={consumer.wiber_activity} />
        <Badge {...condition} /><span>{withCode(condition.sentence)}</span>
      </p>
      <Facts layout="figures" facts={[
        ["Pending", formatCount(consumer.num_pending)],
        ["Ack pending", formatCount(consumer.num_ack_pending)],
        ["Redelivered", formatCount(consumer.num_redelivered)],
        ["Waiting pulls", config.deliver_subject ? missing : formatCount(consumer.num_waiting)],
        ["Delivered through", delivered.stream_seq ? formatCount(delivered.stream_seq) : missing],
        ["Acknowledged through", floor.stream_seq ? formatCount(floor.stream_seq) : missing],
      ]} />
      <WaitingKeys consumer={consumer} />
      <UnackedMessages consumer={consumer} />
      <ConsumerCharts consumer={consumer} />
      <DeadLetters consumer={consumer} />
      <Panel title="Details">
        <div className="flush-section settings-columns">
          <div><h3>Delivery</h3><Facts layout="rows" facts={deliveryFacts(config, rows)} /></div>
          <div>
            <h3>Acknowledgements</h3><Facts layout="rows" facts={ackFacts(config)} />
            <h3>Activity</h3>
            <Facts layout="rows" facts={[
              ...activityFacts(consumer.wiber_activity, Boolean(config.deliver_subject)),
              ["Created", time(consumer.created)],
              ["Last delivery", time(delivered.last_active)],
              ["Last acknowledgement", time(floor.last_active)],
            ]} />
          </div>
        </div>
      </Panel>
    </div>
  );
}

function DeadLetters({ consumer }: { consumer: ConsumerDocument }) {
  const { wiber_dead_letters: status, wiber_condition: condition } = consumer;
  const topic = consumer.config.metadata?.["wiber.dlq"];
  if (!status || !topic) return null;
  const isQueue = isOfQueue(consumer);
  return (
    <Panel title={isQueue ? "Dead jobs" : "Dead letters"}>
      <div className="flush-section">
        {status.problem && condition !== "dead_letters_blocked" && <Notice tone="warn">{status.problem}</Notice>}
        <Facts layout="rows" facts={isQueue ? [
          ["Queue", <a href={href("queues", topic, "dead")}>{topic}</a>],
          ["Deaths so far", formatCount(status.copied + status.waiting)],
        ] : [
          ["Topic", <a href={href("topics", topic)}>{topic}</a>],
          ["Copied", formatCount(status.copied)],
          ["Waiting for their copy", formatCount(status.waiting)],
          ["Deleted before their copy", formatCount(status.lost)],
        ]} />
      </div>
    </Panel>
  );
}

const starts: Record<string, string | undefined> = {
  all: "The oldest message",
  last: "The newest message",
  new: "New messages only",
  last_per_subject: "The newest message of each subject",
};

const formatNs = (nanoseconds: number) => formatMs(nanoseconds / 1e6);
const formatLimit = (limit = 0) => (limit > 0 ? formatCount(limit) : "No limit");

/** The settings that the page combines, or shows in words. All others appear unless they have their defaults. */
const described = [
  "description", "deliver_subject", "deliver_group", "filter", "deliver_policy", "opt_start_seq", "opt_start_time",
  "order", "window", "key", "inactive_threshold", "ack_policy", "ack_wait", "backoff", "max_deliver", "max_ack_pending",
  "dead_letters",
];

function deliveryFacts(config: ConsumerConfig, rows: ConsumerSettingRow[] = []): Fact[] {
  const { deliver_subject: subject, deliver_group: group, opt_start_time: time, metadata = {} } = config;
  const start = time ? formatTime(time) : `Sequence ${formatCount(config.opt_start_seq)}`;
  const window = metadata["wiber.order.window"];
  const eventTime = window ? `Event time, within ${window}` : "Event time";
  const hasPriorities = metadata["wiber.priorities"] === "true";
  const byKey = metadata["wiber.key"] ? `Turns by ${metadata["wiber.key"]}` : hasPriorities ? "Priority" : "Sequence";
  return [
    ["Mode", subject ? `Push to ${subject}${group ? `, queue group ${group}` : ""}` : "Pull"],
    ["Durable", config.durable_name ? "Yes" : "No"],
    ["Filters", config.filter_subject ?? config.filter_subjects?.join(", ") ?? "All subjects"],
    ["Start", starts[config.deliver_policy] ?? start],
    ["Order", metadata["wiber.order"] === "event-time" ? eventTime : byKey],
    ...unusualValues(rows.filter(({ key }) => !described.includes(key)), config),
    ["Delete when inactive for", config.inactive_threshold ? formatNs(config.inactive_threshold) : "Never"],
  ];
}

function ackFacts({ ack_policy: policy, ack_wait: wait = 0, backoff, ...limits }: ConsumerConfig): Fact[] {
  if (policy === "none") return [["Policy", "None"]];
  return [
    ["Policy", capitalize(policy)],
    backoff?.length ? ["Backoff", backoff.map(formatNs).join(", ")] : ["Ack wait", formatNs(wait)],
    ["Maximum deliveries", formatLimit(limits.max_deliver)],
    ["Maximum ack pending", formatLimit(limits.max_ack_pending)],
  ];
}
