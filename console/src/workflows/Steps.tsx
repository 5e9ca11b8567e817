import { useState } from "react";
import { WorkflowDocument, WorkflowStepDocument } from "../api/generated";
import { lastPageOffset, Pager, Panel } from "../components/Layout";
import { Badge, Tone } from "../components/Status";
import { visible } from "../messages/payload";
import { CountList, Counts, finishedOf, passedOf, ProgressBar, totalOf } from "./workflows";

const limit = 20;

interface Props {
  workflow: WorkflowDocument;
  onResults: (step: number) => void;
}

/** One page of a workflow's steps. It follows the current step until the user turns a page. */
export function Steps({ workflow: { steps = [], step: current }, onResults }: Props) {
  const [chosen, setChosen] = useState<number>();
  const index = Math.max(0, steps.findIndex(({ step }) => step === current));
  const followed = index - index % limit;
  const offset = Math.min(chosen ?? followed, lastPageOffset(steps.length, limit));
  const back = current !== undefined && offset !== followed && (
    <button className="button small" onClick={() => setChosen(undefined)}>Show the current step</button>
  );
  return (
    <Panel title="Steps" actions={back}>
      <ol className="workflow-steps">
        {steps.slice(offset, offset + limit).map((step) => (
          <Step key={step.step} step={step} isCurrent={step.step === current} onResults={onResults} />
        ))}
      </ol>
      <Pager offset={offset} limit={limit} total={steps.length} onChange={setChosen} />
    </Panel>
  );
}

function markOf(jobs: Counts): [tone: Tone, symbol: string] {
  if (jobs.dead > 0) return ["bad", "!"];
  if (passedOf(jobs) === totalOf(jobs)) return ["ok", "✓"];
  if (finishedOf(jobs) === totalOf(jobs)) return ["neutral", "×"];
  return finishedOf(jobs) + jobs.blocked === totalOf(jobs) ? ["neutral", ""] : ["accent", "•"];
}

function Step({ step: { step, subject = "", always, jobs }, isCurrent, onResults }: {
  step: WorkflowStepDocument; isCurrent: boolean; onResults: Props["onResults"];
}) {
  const [tone, symbol] = markOf(jobs);
  return (
    <li data-step={step} aria-current={isCurrent ? "step" : undefined}>
      <span className={`step-mark tone-${tone}`} aria-hidden>{symbol}</span>
      <div className="step-name">
        <div><strong>Step {step}</strong>{always && <Badge tone="neutral" label="Runs always" />}</div>
        <span className="mono muted">{visible(subject)}</span>
      </div>
      <div className="step-jobs"><ProgressBar counts={jobs} /><CountList counts={jobs} /></div>
      {finishedOf(jobs) > 0 && (
        <button className="button small" aria-label={`Results of step ${step}`} onClick={() => onResults(step)}>
          Results
        </button>
      )}
    </li>
  );
}
