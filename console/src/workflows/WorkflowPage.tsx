import { useEffect, useRef, useState } from "react";
import { get } from "../api/client";
import { WorkflowDocument, WorkflowDocumentState } from "../api/generated";
import { usePoll } from "../api/poll";
import { formatTime } from "../components/format";
import { Fact, Facts, PageHeader, Panel } from "../components/Layout";
import { Loaded } from "../components/Status";
import { visible } from "../messages/payload";
import { When } from "../queues/jobs";
import { QueueNotice, useQueue } from "../queues/marks";
import { href } from "../shell/route";
import { useSession } from "../shell/session";
import { Failures } from "./Failures";
import { Results } from "./Results";
import { Steps } from "./Steps";
import { WorkflowActions } from "./WorkflowActions";
import {
  CountList, countsOf, ProgressBar, progressText, WorkflowBadge, WorkflowName, workflowUrl,
} from "./workflows";

/** A workflow with its failed jobs, its steps and its results. */
export function WorkflowPage({ queue, name }: { queue: string; name: WorkflowName }) {
  const { canChange } = useSession();
  const polled = usePoll(JSON.stringify([queue, name]), (signal) => load(queue, name, signal), {
    // Each step costs the queue's leader some time.
    intervalMs: ({ steps = [] }) => 1000 + steps.length,
  });
  const queueState = useQueue(queue);
  useEffect(() => { window.scrollTo({ top: 0 }); }, []);
  const separator = <span className="crumb"> / </span>;
  const title = (
    <>
      <a className="crumb" href={href("queues")}>Queues</a>{separator}
      <a className="crumb" href={href("queues", queue, "workflows")}>{queue}</a>{separator}{visible(name.name)}
    </>
  );
  return (
    <div className="page queue-page">
      <PageHeader title={title}>
        {canChange && polled.data && <WorkflowActions queue={queue} workflow={polled.data} />}
      </PageHeader>
      <QueueNotice queue={queueState} />
      <Loaded polled={polled} noun="the workflow">{(data) => <Contents queue={queue} workflow={data} />}</Loaded>
    </div>
  );
}

/** Loads a status with all its steps, of which one response has up to 1,000. */
async function load(queue: string, name: WorkflowName, signal: AbortSignal): Promise<WorkflowDocument> {
  const page = (from?: number) => get<WorkflowDocument>(workflowUrl(queue, name, undefined, { from }), signal);
  const first = await page();
  const steps = first.steps ?? [];
  for (let last = first; last.next;) {
    last = await page(last.next);
    steps.push(...last.steps ?? []);
  }
  return { ...first, steps };
}

function Contents({ queue, workflow }: { queue: string; workflow: WorkflowDocument }) {
  const [step, setStep] = useState<number>();
  const results = useRef<HTMLDivElement>(null);
  function showResults(step: number) {
    setStep(step);
    results.current?.scrollIntoView({ block: "nearest" });
  }
  if (workflow.state === "unknown") return <Summary workflow={workflow} />;
  return (
    <div className="page">
      <Summary workflow={workflow} />
      <Failures queue={queue} workflow={workflow} />
      <Steps workflow={workflow} onResults={showResults} />
      <div ref={results}>
        <Results queue={queue} workflow={workflow} step={step} onAllSteps={() => setStep(undefined)} />
      </div>
    </div>
  );
}

const explanations: Record<WorkflowDocumentState, string> = {
  running: "The workflow has unfinished jobs, and none has failed.",
  stuck: "A job has failed. The later steps stay blocked, unless they run always.",
  done: "All jobs are done or skipped.",
  canceled: "A job was canceled, and with it the later steps, unless they run always.",
  unknown: "The queue never had this workflow, or no longer remembers it.",
};

function Summary({ workflow }: { workflow: WorkflowDocument }) {
  const { state, key, created, finished } = workflow;
  const counts = countsOf(workflow);
  const time = (value?: string) => value && <>{formatTime(value)} <small><When time={value} /></small></>;
  const known = (facts: Fact[]) => facts.filter(([, value]) => value);
  return (
    <Panel>
      <p className="flush-section consumer-state workflow-state">
        <WorkflowBadge state={state} />{explanations[state]}
      </p>
      {state !== "unknown" && (
        <>
          <div className="flush-section workflow-total">
            <ProgressBar counts={counts} /><CountList counts={counts} />
          </div>
          <div className="flush-section settings-columns job-facts">
            <Facts layout="rows" facts={known([
              ["Key", key && <span className="mono">{visible(key)}</span>], ["Jobs done", progressText(counts)],
            ])} />
            <Facts layout="rows" facts={known([["Created", time(created)], ["Finished", time(finished)]])} />
          </div>
        </>
      )}
    </Panel>
  );
}
