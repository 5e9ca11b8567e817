import WiberAuth
import WiberBase
import WiberJetStream
import WiberShardContext

/// Answers the account and stream endpoints of the JetStream API.
final class StreamAPI {
    private let responder: Responder
    private let queue: CommandThrottle
    private let scans: SubjectScans
    private let catalog: StreamCatalog
    private let inspector: StreamInspector
    private let getter: MessageGetter
    private let deleter: MessageDeleter
    private let redriver: Redriver
    private let stepDowns: LeaderStepDown
    private let importer: OutlineReceiver
    private let roles: RoleAPI
    let editor: StreamEditor
    let jobs: JobAPI
    let exports: StreamExporter
    let snapshots: SnapshotSender
    let restores: SnapshotReceiver

    init(_ lower: JetStreamDependencies, _ responder: Responder, _ rules: QueueGuard) {
        self.responder = responder
        queue = CommandThrottle(lower)
        scans = SubjectScans(lower)
        let describer = StreamDescriber(lower)
        catalog = StreamCatalog(lower, responder, describer)
        editor = StreamEditor(lower, responder, describer, queue, rules)
        inspector = StreamInspector(lower, responder, describer, scans)
        getter = MessageGetter(lower, responder, scans)
        deleter = MessageDeleter(lower, responder, scans, queue)
        redriver = Redriver(lower, responder, queue)
        jobs = JobAPI(QueueServices(lower, scans, queue), responder)
        stepDowns = LeaderStepDown(lower, responder, queue)
        importer = OutlineReceiver(lower, responder, queue)
        roles = RoleAPI(lower, responder, queue)
        exports = StreamExporter(lower, responder)
        snapshots = SnapshotSender(lower, responder, describer)
        restores = SnapshotReceiver(lower, responder, describer)
    }

    /// Performs a request on the node that has the client's connection.
    func perform(_ request: APIRequest, with permissions: Permissions?) {
        run(request) { request, payload throws(APIError) in
            switch request.endpoint {
            case .accountInfo: catalog.describeAccount(request)
            case .streamNames, .streamList:
                try catalog.list(
                    request,
                    StreamListRequest.table.decodeOptional(payload),
                    for: permissions
                )
            case .standbyInfo: roles.describe(request)
            case .standbyChange: try roles.change(request, RoleRequest.table.decode(payload))
            case .standbyClose: roles.learn(request, of: try AccountRole.table.decode(payload))
            case .standbyUsers: throw UserExporter.forbidden
            case .streamRestore: try restores.begin(request, payload, with: permissions)
            case _: try editor.begin(request, payload)
            }
        }
    }

    /// Performs a request as the leader of the topic at `slot`.
    ///
    /// A majority has confirmed the leadership, and all earlier publishes are applied.
    func perform(_ request: APIRequest, asLeaderOf slot: GroupSlot) {
        if request.endpoint == .streamSnapshot { return snapshots.begin(request, slot) }
        run(request) { request, payload throws(APIError) in
            switch request.endpoint {
            case .streamInfo:
                try inspector.describe(
                    request,
                    StreamInfoRequest.table.decodeOptional(payload),
                    slot
                )
            case .streamPurge: try deleter.purge(request, StreamPurgeRequest.decode(payload), slot)
            case .messageGet: try getter.get(request, MessageGetRequest.decode(payload), slot)
            case .streamRedrive where jobs.isQueue(slot): try jobs.begin(request, payload, slot)
            case .streamRedrive: try redriver.begin(request, RedriveRequest(payload: payload), slot)
            case .streamExport:
                try exports.begin(request, ExportRequest.table.decode(payload), slot)
            case .streamImport: try importer.begin(request, payload, slot)
            case .messageDelete:
                try deleter.delete(
                    request,
                    MessageDeleteRequest.table.decodeOptional(payload),
                    slot
                )
            case .jobInfo, .jobGet, .jobCancel, .jobRetry, .jobReschedule, .jobErase, .jobList,
                .queueInfo, .queuePurge, .queueWorkers, .moveStart, .moveList, .moveCancel:
                try jobs.begin(request, payload, slot)
            case .streamStepDown, .consumerStepDown:
                try stepDowns.begin(request, StepDownRequest.table.decodeOptional(payload), slot)
            case _: throw .badRequest
            }
        }
    }

    /// Transfers the leadership of a topic, and thereby of all its consumers, to another replica.
    func stepDown(_ request: APIRequest, _ slot: GroupSlot) { perform(request, asLeaderOf: slot) }

    /// Continues the requests that wait for a subject index, and the snapshots and restores.
    ///
    /// Call this after the indexer's sweep.
    func sweep() {
        editor.sweep()
        queue.sweep()
        scans.sweep()
        inspector.sweep()
        getter.sweep()
        jobs.tasks.sweep()
        exports.sweep()
        catalog.versions.sweep()
        snapshots.sweep()
        restores.sweep()
    }

    var survey: LogSurvey { catalog.versions.survey }

    /// Whether any request waits for a sweep.
    var isBusy: Bool { scans.isBusy || getter.isBusy || snapshots.isBusy || jobs.tasks.isBusy }

    var queueLimits: [QueueLimit] {
        queue.queueLimits + scans.queueLimits + editor.queueLimits + snapshots.queueLimits
            + restores.queueLimits + jobs.tasks.queueLimits
    }

    /// Separates a request from its payload, which a waiting request should not keep in memory.
    private func run(_ request: APIRequest, _ body: (APIRequest, [UInt8]) throws(APIError) -> Void)
    {
        var bare = request
        bare.payload = []
        do { try body(bare, request.payload) } catch { responder.fail(bare, error) }
    }
}
