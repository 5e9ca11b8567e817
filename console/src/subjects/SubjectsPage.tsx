import { PageHeader } from "../components/Layout";
import { useSession } from "../shell/session";
import { Sender } from "./Sender";
import { Subscriber } from "./Subscriber";

export function SubjectsPage() {
  const { canChange } = useSession();
  return (
    <div className="page">
      <PageHeader
        title="Subjects"
        description="Core NATS messages, whether or not a topic stores them. Your own permissions apply."
      />
      {canChange && <Sender />}
      <Subscriber />
    </div>
  );
}
