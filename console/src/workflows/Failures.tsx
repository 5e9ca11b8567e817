import { WorkflowDocument } from "../api/generated";
import { formatCount, plural } from "../components/format";
import { Panel } from "../components/Layout";
import { Notice } from "../components/Status";
import { visible } from "../messages/payload";
import { RetryButton, SkipButton } from "../queues/JobActions";
import { errorOf, JobLink, When } from "../queues/jobs";
import { href } from "../shell/route";
import { useSession } from "../shell/session";

/** The missing jobs and the first dead jobs of a workflow. */
export function Failures({ queue, workflow }: { queue: string; workflow: WorkflowDocument }) {
  const { canChange } = useSession();
  const { failed = [], missing, jobs: { dead } } = workflow;
  return (
    <>
      {!!missing && (
        <Notice tone="bad">
          <strong>{plural(missing, "job is", "jobs are")} missing.</strong> A missing job has left no record of its end,
          so it may or may not have run. That can follow a forced promotion, or a leader's failure on a full disk. To go
          on, repeat the request that has added the jobs, or skip the failed jobs.
        </Notice>
      )}
      {dead > 0 && (
        <Panel title="Failed jobs">
          <ul className="workflow-failures">
            {failed.map((job) => (
              <li key={`${job.id} ${job.created}`} className="flush-section">
                <div>
                  <JobLink queue={queue} job={job} />
                  <small>
                    Step {job.step} · {visible(job.subject ?? "")}
                    {!!job.attempts && ` · ${plural(job.attempts, "attempt")}`} · died <When time={job.stored} />
                  </small>
                  <span className="job-error mono" title={job.last_error}>{errorOf(job)}</span>
                </div>
                {canChange && (
                  <div className="actions">
                    <RetryButton queue={queue} job={job} /><SkipButton queue={queue} job={job} />
                  </div>
                )}
              </li>
            ))}
          </ul>
          {dead > failed.length && (
            <div className="flush-footer">
              <span>
                This shows {failed.length} of {formatCount(dead)}. The
                queue's <a href={href("queues", queue, "dead")}>dead jobs</a> include the others.
              </span>
            </div>
          )}
        </Panel>
      )}
    </>
  );
}
