import TestPages
import Testing
import WiberConsumer

@Suite("The page of job states")
struct JobStatePageTests {
    private static let introduction = """
        # Answers to jobs

        A receipt names a *delivery*, which is current until the job is delivered again. An *attempt* is a delivery that its
        worker has not handed back. This page lists what each answer does in each state.

        | Answer | NATS | HTTP |
        |---|---|---|
        | Done | `+ACK`, or `+ACK {"result":...}` | `ack` |
        | Fail | `-NAK`, or `-NAK {"delay":...,"reason":"..."}` | `retry` |
        | Release | `-NAK {"release":true}`, with an optional `delay` | `release` |
        | Terminate | `+TERM`, with an optional text | `terminate` |
        | Extend | `+WPI`, or `+WPI {"progress":...}` | `extend` |
        | Set lease | `+WPI {"lease":...}` | `extend?lease=...` |
        | End lease | `+WPI {"lease":0}` | `extend?lease=0s` |

        Durations in JSON are in nanoseconds. An answer with a reply subject gets `{"outcome":"applied"}`, `"stale"` or
        `"canceled"` after its commit. An answer that the server cannot read gets an `error`, and changes nothing.

        ## The current delivery

        An empty cell means that nothing changes, and the outcome is `stale`. "Repeat" means that nothing changes, and the
        outcome is `applied`. For an earlier delivery, only the column "Done" applies, and all other answers are `stale`.

        | State | Done | Fail | Release | Terminate | Extend | Set lease | End lease | Deadline |
        |---|---|---|---|---|---|---|---|---|

        """

    private static let end = """

        A job that is being canceled reports `canceled` for every answer but "Done". The last column is not an
        answer, but the passing of the job's [deadline](queues.md#deadlines).

        In a [FIFO queue](sqs.md#fifo-queues), "Done" and "New lease" apply only to the current delivery of a job that
        is running or is being canceled. In all other cells, these effects become `stale`.

        The page is generated. To update it, run `WIBER_REWRITE=1 ./dev test JobStatePageTests`.

        """

    @Test func `the page is current`() throws {
        var page = Self.introduction
        for state in JobMachine.State.allCases {
            let cells = JobMachine.Event.allCases.map {
                text(of: JobMachine.step(state, $0, isCurrent: true))
            }
            page += "| \(name(of: state)) | \(cells.joined(separator: " | ")) |\n"
        }
        try GeneratedFile(reference: "job-states.md").check(page + Self.end)
    }

    private func text(of step: JobMachine.Step) -> String {
        switch step.effect {
        case .keep: step.outcome == .applied ? "Repeat" : step.outcome == .stale ? "" : "No change"
        case .finish: "Done"
        case .cancel: "Canceled"
        case .fail, .timeOut: "Retried or dead"
        case .release: "Waits again"
        case .terminate, .expire: "Dead"
        case .expireLater: "Dead unless it succeeds"
        case .renew: "New lease"
        }
    }

    private func name(of state: JobMachine.State) -> String {
        switch state {
        case .waiting: "Never delivered"
        case .running: "Running"
        case .canceling: "Being canceled"
        case .timedOut: "Retrying after its lease"
        case .failed: "Retrying after a failure"
        case .released: "Handed back"
        case .recalled: "Retried by an operator"
        case .deadAfterTimeout: "Dead after its lease"
        case .deadAfterFailure: "Dead after a failure"
        case .deadAfterRelease: "Expired after a release"
        case .terminated: "Terminated by its worker"
        case .dead: "Terminated by an operator, or expired without an answer"
        case .done: "Done"
        case .gone: "Canceled, deleted or sent back"
        }
    }
}
