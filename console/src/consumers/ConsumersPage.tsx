import { PageHeader } from "../components/Layout";
import { CreateConsumerButton } from "./ConsumerDialog";
import { ConsumerTable } from "./ConsumerTable";

export function ConsumersPage() {
  return (
    <div className="page">
      <PageHeader
        title="Consumers"
        description="Pending messages have not been delivered yet. Ack-pending messages wait for an acknowledgement."
      >
        <CreateConsumerButton className="primary" />
      </PageHeader>
      <ConsumerTable />
    </div>
  );
}
