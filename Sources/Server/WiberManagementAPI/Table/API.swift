/// The table of the management API's routes (docs/design/monitoring.md#the-route-table).
///
/// The router, the access rules, the commands' client, the OpenAPI document, the console's types
/// and the reference all follow from it. Each stored property of a group is a row, or an array of
/// rows.
package enum API {
    package static let topics = TopicAPI()
    package static let messages = MessageAPI()
    package static let buckets = BucketAPI()
    package static let consumers = ConsumerAPI()
    package static let queues = QueueAPI()
    package static let schedules = ScheduleAPI()
    package static let workflows: WorkflowAPI = WorkflowAPI()
    package static let plans = PlanAPI()
    package static let cluster = ClusterAPI()
    package static let monitoring = MonitoringAPI()
    package static let backups = BackupAPI()
    package static let standby = StandbyAPI()
    package static let access = AccessAPI()
    package static let console = ConsoleAPI()
    package static let index = IndexAPI()

    /// The rows of each group.
    package static let groups: [(name: String, rows: [RouteRow])] = [
        ("Topic", rows(of: topics)),
        ("Message", rows(of: messages)),
        ("Bucket", rows(of: buckets)),
        ("Consumer", rows(of: consumers)),
        ("Queue", rows(of: queues)),
        ("Schedule", rows(of: schedules)),
        ("Workflow", rows(of: workflows)),
        ("Plan", rows(of: plans)),
        ("Cluster", rows(of: cluster)),
        ("Monitoring", rows(of: monitoring)),
        ("Backup", rows(of: backups)),
        ("Standby", rows(of: standby)),
        ("Access", rows(of: access)),
        ("Console", rows(of: console)),
        ("Index", rows(of: index)),
    ]

    /// All rows, by ``RouteRow/name``.
    package static let rows = Dictionary(
        uniqueKeysWithValues: groups.flatMap(\.rows).map { ($0.name, $0) }
    )

    private static func rows(of group: some Sendable) -> [RouteRow] {
        Mirror(reflecting: group).children.flatMap { child in
            if let route = child.value as? any AnyRoute { return [route.row] }
            return (child.value as? [any AnyRoute] ?? []).map(\.row)
        }
    }
}
