import { PageHeader } from "../components/Layout";
import { Empty, Loaded } from "../components/Status";
import { useSession } from "../shell/session";
import { LeafLinks } from "./LeafLinks";
import { MqttSessions } from "./MqttSessions";

export function EdgePage() {
  const { cluster } = useSession();
  return (
    <div className="page">
      <PageHeader title="Edge" description="The devices and the servers that connect to this cluster." />
      {cluster.data?.leafnodes && <LeafLinks />}
      {cluster.data?.mqtt && <MqttSessions />}
      {!cluster.data?.leafnodes && !cluster.data?.mqtt && (
        <Loaded polled={cluster} noun="the cluster">
          {({ node }) => <Empty title={`MQTT and leaf nodes are off on ${node}`} />}
        </Loaded>
      )}
    </div>
  );
}
