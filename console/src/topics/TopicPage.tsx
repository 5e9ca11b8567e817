import { endpoint, get, hasStatus } from "../api/client";
import { TopicReport } from "../api/generated";
import { usePoll } from "../api/poll";
import { TopicCharts } from "../charts/TopicCharts";
import { formatBytes, formatCount, formatRate, missing } from "../components/format";
import { Facts, PageHeader } from "../components/Layout";
import { Badge, Empty, Loaded } from "../components/Status";
import { ConsumerTable } from "../consumers/ConsumerTable";
import { DelayedMessages } from "../messages/DelayedMessages";
import { StoringTopic } from "../messages/DeleteMessage";
import { MessageBrowser } from "../messages/MessageBrowser";
import { PublishButton } from "../messages/PublishButton";
import { Tail } from "../messages/Tail";
import { mirrorOf } from "../origins/Mirror";
import { OriginSummary, Sources } from "../origins/Sources";
import { SearchTab } from "../search/SearchTab";
import { MonitoringOnly } from "../shell/MonitoringOnly";
import { QueueNotice, useQueue } from "../queues/marks";
import { href } from "../shell/route";
import { useSession } from "../shell/session";
import { Archive, ArchiveNotice } from "./Archive";
import { DiskSpace } from "./DiskSpace";
import { SingleReplicaNotice } from "./ReplicaCount";
import { Replicas } from "./Replicas";
import { TopicSettings } from "./TopicSettings";

const allTabs = [
  { id: "messages", title: "Messages", View: MessageBrowser },
  { id: "search", title: "Search", View: SearchTab },
  { id: "tail", title: "Live tail", View: Tail },
  { id: "delayed", title: "Delayed", View: DelayedMessages },
  { id: "consumers", title: "Consumers", View: ConsumerTable },
  { id: "history", title: "History", View: TopicCharts },
  { id: "sources", title: "Sources", View: Sources },
  { id: "replicas", title: "Replicas", View: ReplicasTab },
  { id: "archive", title: "Archive", View: Archive },
  { id: "settings", title: "Settings", View: TopicSettings },
];

export function TopicPage({ name, tab }: { name: string; tab?: string }) {
  const { canChange, info } = useSession();
  const isRefused = ({ id }: { id: string }) =>
    info.monitoring_only && ["messages", "search", "tail", "delayed"].includes(id);
  const polled = usePoll(name, (signal) => get<TopicReport>(endpoint(["topics", name]), signal), { intervalMs: 500 });
  const isMirror = !!mirrorOf(polled.data);
  const onlyCopies = !!polled.data?.origins && polled.data.subjects.length === 0;
  const isQueue = polled.data?.kind === "queue" && !polled.data.inert;
  const queue = useQueue(isQueue ? name : null);
  const tabs = allTabs.filter(({ id }) => id !== "archive" || polled.data?.tiering)
    .filter(({ id }) => !(isMirror || isQueue) || (id !== "delayed" && id !== "sources"));
  const current = tabs.find(({ id }) => id === tab) ?? tabs.filter((entry) => !isRefused(entry))[0];
  if (hasStatus(polled.error, 404)) {
    return <Empty title={`The topic ${name} does not exist`}><a href={href("topics")}>Show all topics</a></Empty>;
  }

  const title = <><a className="crumb" href={href("topics")}>Topics</a> <span className="crumb">/</span> {name}</>;
  return (
    <div className="page">
      <PageHeader title={title} description={polled.data?.description}>
        {isQueue && <a className="button" href={href("queues", name)}>Show jobs</a>}
        {canChange && polled.data && !onlyCopies && <PublishButton topic={polled.data} />}
      </PageHeader>
      <Loaded polled={polled} noun="the topic">
        {(topic) => (
          <div className="page">
            <QueueNotice queue={queue} />
            <Figures topic={topic} />
            <OriginSummary topic={topic} />
            <SingleReplicaNotice topic={topic.name} count={topic.replicas.length} />
            <ArchiveNotice topic={topic} />
            <nav className="nav-tabs underlined" aria-label="Topic">
              {tabs.map(({ id, title }) => (
                <a key={id} href={href("topics", name, id)} aria-current={id === current.id ? "page" : undefined}>
                  {title}
                </a>
              ))}
            </nav>
            <StoringTopic.Provider value={name}>
              {isRefused(current) ? <MonitoringOnly /> : <current.View topic={topic} />}
            </StoringTopic.Provider>
          </div>
        )}
      </Loaded>
    </div>
  );
}

function ReplicasTab({ topic }: { topic: TopicReport }) {
  return <><Replicas topic={topic} />{topic.disk && <DiskSpace disk={topic.disk} />}</>;
}

function Figures({ topic }: { topic: TopicReport }) {
  return (
    <Facts layout="figures" facts={[
      ["Messages", formatCount(topic.messages)],
      ["Size", formatBytes(topic.bytes)],
      ["On disk", topic.disk ? formatBytes(topic.disk.total_bytes) : missing],
      ["First sequence", topic.messages ? formatCount(topic.first_sequence) : missing],
      ["Last sequence", topic.last_sequence ? formatCount(topic.last_sequence) : missing],
      ["Publish rate", formatRate(topic.publish_rate)],
      ["Leader", topic.leader ?? <Badge tone="bad" label="No leader" />],
    ]} />
  );
}
