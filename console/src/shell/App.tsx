import { Component, ReactNode, useEffect, useState } from "react";
import { AccessPage } from "../access/AccessPage";
import { apiEvents, endpoint, get } from "../api/client";
import { ConsoleInfo } from "../api/generated";
import { usePoll } from "../api/poll";
import { BucketsPage } from "../buckets/BucketsPage";
import { KeyPage } from "../buckets/KeyPage";
import { KeysPage } from "../buckets/KeysPage";
import { ObjectsPage } from "../buckets/ObjectsPage";
import { ClusterPage } from "../cluster/ClusterPage";
import { Badge, Empty, Loaded, Loading } from "../components/Status";
import { Toasts } from "../components/Toasts";
import { ConnectionsPage } from "../connections/ConnectionsPage";
import { ConsumerPage } from "../consumers/ConsumerPage";
import { ConsumersPage } from "../consumers/ConsumersPage";
import { UnackedMessagePage } from "../consumers/UnackedMessagePage";
import { EdgePage } from "../edge/EdgePage";
import { Guides } from "../guides";
import { Attention } from "../overview/Attention";
import { describeHealth } from "../overview/health";
import { OverviewPage } from "../overview/OverviewPage";
import { JobPage } from "../queues/JobPage";
import { QueuePage } from "../queues/QueuePage";
import { QueuesPage } from "../queues/QueuesPage";
import { SubjectsPage } from "../subjects/SubjectsPage";
import { TimePage } from "../time/TimePage";
import { TopicPage } from "../topics/TopicPage";
import { TopicsPage } from "../topics/TopicsPage";
import { WorkflowPage } from "../workflows/WorkflowPage";
import { AccountMenu, useSuitableAccount } from "./AccountMenu";
import { Frame } from "./Frame";
import { LoginPage, UserMenu } from "./Login";
import { MonitoringOnly } from "./MonitoringOnly";
import { href, useRoute, useRouteQuery } from "./route";
import { SessionContext, useSessionPolling } from "./session";

const guides = { id: "guides", title: "Guides" };
const overview = { id: "overview", title: "Overview" };
const sections = [
  overview,
  { id: "cluster", title: "Cluster" },
  { id: "topics", title: "Topics" },
  { id: "consumers", title: "Consumers" },
  { id: "queues", title: "Queues" },
  { id: "buckets", title: "Buckets" },
  { id: "subjects", title: "Subjects" },
  { id: "connections", title: "Connections" },
  { id: "access", title: "Access" },
  { id: "edge", title: "Edge" },
  { id: "time", title: "Time" },
  guides,
];

/** The sections for a user who is confined to one account. */
const accountSections = ["topics", "consumers", "queues", "buckets", "subjects", "access", "edge"];
/** The sections that a console for monitoring does not have. */
const dataSections = ["queues", "buckets", "subjects", "access"];

/** `loginError` is the reason why the login with which the browser has arrived has failed. */
export function App({ loginError }: { loginError?: string }) {
  const [needsLogin, setNeedsLogin] = useState(loginError !== undefined);
  const [firstError, setFirstError] = useState(loginError);
  useEffect(() => {
    const ask = () => setNeedsLogin(true);
    apiEvents.addEventListener("unauthorized", ask);
    return () => apiEvents.removeEventListener("unauthorized", ask);
  }, []);
  // Unmounting the pages discards the previous user's data.
  if (!needsLogin) return <Pages />;
  const enter = () => {
    setFirstError(undefined);
    setNeedsLogin(false);
  };
  return <Frame sections={[overview]} path={[]}><LoginPage firstError={firstError} onLogin={enter} /></Frame>;
}

function Pages() {
  const route = useRoute();
  // `wiber guide --export` defines `wiberStories`. Such a page has no server to ask.
  const isExport = "wiberStories" in window;
  const info = usePoll(isExport ? null : "console", (signal) => get<ConsoleInfo>(endpoint(["console"]), signal), {});

  if (isExport || info.data?.mode === "guides") {
    const path = route[0] === guides.id ? route : [guides.id];
    return (
      <Frame sections={[guides]} path={path}>
        <ErrorBoundary path={path}><Page path={path} /></ErrorBoundary>
      </Frame>
    );
  }
  if (info.data) return <Console info={info.data} route={route.length ? route : [overview.id]} />;
  return <Frame sections={[overview]} path={[]}><Loaded polled={info} noun="the console">{() => null}</Loaded></Frame>;
}

function Console({ info, route }: { info: ConsoleInfo; route: string[] }) {
  const session = useSessionPolling(info, route[0] === overview.id ? 1000 : 2000);
  const isReady = useSuitableAccount(session);
  const isVisible = (id: string) => session.overseesCluster !== false || accountSections.includes(id);
  const path = isVisible(route[0]) ? route : [accountSections[0]];
  const health = describeHealth(session);
  const status = (
    <>
      <span className="topbar-context" title={`Wiber ${info.version}`}>{session.cluster.data?.cluster}</span>
      <AccountMenu session={session} section={path[0]} />
      {info.read_only && <Badge tone="neutral" label={info.monitoring_only ? "Monitoring only" : "Read-only"} />}
      {health && <a href={href(overview.id)} title={health.sentence}><Badge {...health} /></a>}
      {session.login?.user && <UserMenu login={session.login} />}
    </>
  );
  // A confined user has no overview.
  const showsFindings = !isVisible(overview.id) && path.length === 1 && path[0] === accountSections[0];
  const refused = [!info.guides && guides.id, ...(info.monitoring_only ? dataSections : [])];
  const isRefused = info.monitoring_only && refused.includes(path[0]);
  const hidden = [...refused, !session.cluster.data?.mqtt && !session.cluster.data?.leafnodes && "edge"];
  return (
    <SessionContext.Provider value={session}>
      <Frame sections={sections.filter(({ id }) => isVisible(id) && !hidden.includes(id))} path={path} status={status}>
        <ErrorBoundary path={path}>
          {showsFindings && <div className="page confined-findings"><Attention /></div>}
          {!isReady ? <Loading /> : isRefused ? <MonitoringOnly /> : <Page path={path} />}
        </ErrorBoundary>
      </Frame>
      <Toasts />
    </SessionContext.Provider>
  );
}

function Page({ path: [section, ...rest] }: { path: string[] }) {
  const { key, created } = useRouteQuery();
  switch (section) {
    case "overview":
      return <OverviewPage />;
    case "cluster":
      return <ClusterPage />;
    case "topics":
      return rest.length ? <TopicPage key={rest[0]} name={rest[0]} tab={rest[1]} /> : <TopicsPage />;
    case "consumers":
      if (rest.length < 2) return <ConsumersPage />;
      if (rest.length > 2) return <UnackedMessagePage topic={rest[0]} name={rest[1]} sequence={Number(rest[2])} />;
      return <ConsumerPage key={rest.join("/")} topic={rest[0]} name={rest[1]} />;
    case "queues":
      if (rest.length > 2 && rest[1] === "workflows") {
        return <WorkflowPage key={JSON.stringify([rest, key])} queue={rest[0]} name={{ name: rest[2], key }} />;
      }
      if (rest.length > 2) return <JobPage key={location.hash} queue={rest[0]} name={{ id: rest[2], key, created }} />;
      return rest.length ? <QueuePage key={rest[0]} name={rest[0]} tab={rest[1]} /> : <QueuesPage />;
    case "buckets":
      if (rest.length === 0) return <BucketsPage />;
      if (rest[1] === "objects") return <ObjectsPage key={rest[0]} bucket={rest[0]} />;
      if (rest.length < 3) return <KeysPage key={rest[0]} bucket={rest[0]} />;
      return <KeyPage key={rest.join("/")} bucket={rest[0]} name={rest[2]} />;
    case "subjects":
      return <SubjectsPage />;
    case "access":
      return <AccessPage tab={rest[0]} />;
    case "connections":
      return <ConnectionsPage />;
    case "edge":
      return <EdgePage />;
    case "time":
      return <TimePage />;
    case "guides":
      return <Guides path={rest} />;
    default:
      return <Empty title="This page does not exist"><a href={href(overview.id)}>Go to the overview</a></Empty>;
  }
}

/** Keeps the navigation usable if a page throws. Going to another address clears the error. */
class ErrorBoundary extends Component<{ path: string[]; children: ReactNode }, { error?: Error }> {
  state: { error?: Error } = {};

  static getDerivedStateFromError(error: Error) {
    return { error };
  }

  componentDidUpdate(previous: { path: string[] }) {
    if (this.state.error && previous.path.join("/") !== this.props.path.join("/")) this.setState({ error: undefined });
  }

  render() {
    const { error } = this.state;
    if (!error) return this.props.children;
    return <Empty title="Cannot show this page">Reload the page. If that does not help, report: {error.message}</Empty>;
  }
}
