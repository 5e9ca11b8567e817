import Testing
import WiberBase
import WiberJetStream
import WiberNode

@testable import WiberHTTP

@Suite("The doctor's findings about dead-letter queues")
struct DeadQueueFindingTests {
    private let make = DoctorTests()
    private var state: HealthSnapshot
    private var scan = ConsumerScan()

    init() { state = make.snapshot([make.topic("orders")]) }

    private var kinds: [String] { make.kinds(Diagnosis(state, .init(scan: scan), .hidden)) }

    /// Turns the first topic, `orders`, into a queue with one finding.
    static func cause(
        _ kind: Finding.Kind,
        in state: inout HealthSnapshot,
        _ scan: inout ConsumerScan
    ) {
        state.topics[0].kind = .queue
        state.topics[0].isJobQueue = true
        var info = QueueInfo()
        var task: MoveTask?
        if kind == .deadQueueMissing {
            state.topics[0].deadQueue = "gone"
        } else if kind == .movesBlocked {
            info.jobs.dead = 2
            info.moving = 2
            info.moveProblem = "Queue dead is full."
        } else {
            var source = DoctorTests().topic("source")
            source.consumers = 0
            source.deadQueue = "orders"
            state.topics.append(source)
            info.jobs.waiting = 3
            info.noWorkerSince = state.clusterTime
        }
        if kind == .moveTaskFailed {
            task = MoveTask()
            task?.problem = "Some jobs have no source."
        }
        scan.jobs.queues["orders"] = QueueScan.Queue(info: info, lastTask: task)
    }

    @Test mutating func `a dead-letter queue is stuck only if it has workers`() {
        Self.cause(.deadQueueJobs, in: &state, &scan)
        let consumer = make.consumer(#""is_stuck":true"#, #""config":{"durable_name":"c"}"#)
        scan.add([consumer], of: "orders")
        #expect(kinds == ["notice dead_queue_jobs"])
        scan.jobs.queues["orders"]?.info?.workers = 1
        scan.jobs.queues["orders"]?.info?.noWorkerSince = nil
        #expect(kinds == ["warning consumer_stuck", "notice dead_queue_jobs"])
    }

    @Test mutating func `moving jobs are not dead, and a missing queue explains them`() {
        Self.cause(.movesBlocked, in: &state, &scan)
        #expect(kinds == ["warning moves_blocked"])
        state.topics[0].deadQueue = "gone"
        scan.jobs.queues["orders"]?.info?.jobs.dead = 3
        #expect(kinds == ["warning dead_queue_missing", "notice jobs_dead"])
    }

    @Test mutating func `a failed task matters until its queue is empty`() {
        Self.cause(.moveTaskFailed, in: &state, &scan)
        #expect(kinds == ["warning move_task_failed"])
        scan.jobs.queues["orders"]?.info?.jobs.waiting = 0
        #expect(kinds.isEmpty)
    }
}
