import WiberBase
import WiberManagementAPI
import WiberMeta

/// Something that needs an operator's attention.
struct Finding: Sendable {
    /// How urgent a finding is, worst first.
    enum Severity: Comparable, Sendable {
        /// Data is unavailable or at risk, or work is refused.
        case critical
        /// Something does not work as it should, and is unlikely to recover by itself.
        case warning
        /// Nothing has failed, and the cluster still counts as healthy.
        case notice
    }

    /// The stable names of the findings, in their order within a severity.
    enum Kind: String, CaseIterable, Sendable {
        /// Comes first, because the usual remedies for the next two could lose messages.
        case nodeRolledBack = "node_rolled_back"
        case noQuorum = "no_quorum"
        case nodeDown = "node_down"
        case diskHung = "disk_hung"
        case diskFull = "disk_full"
        case corruption
        case topicLost = "topic_lost"
        case topicLeaderless = "topic_leaderless"
        case topicRefusing = "topic_refusing"
        case mqttQueueLarge = "mqtt_queue_large"
        case archiveUnreadable = "archive_unreadable"
        case budgetExhausted = "budget_exhausted"
        case certificateExpired = "certificate_expired"
        case reloadRefused = "reload_refused"
        case configurationDiffers = "configuration_differs"
        case reloadPending = "reload_pending"
        case restartPending = "restart_pending"
        case accountClosed = "account_closed"
        case failoverUnfinished = "failover_unfinished"
        case oldPrimaryOpen = "old_primary_open"
        case standbyStopped = "standby_stopped"
        case messagesSaved = "messages_saved"
        case copyStopped = "copy_stopped"
        case messagesExpired = "messages_expired"
        case messagesGivenUp = "messages_given_up"
        case queueIncomplete = "queue_incomplete"
        case deadQueueMissing = "dead_queue_missing"
        case movesBlocked = "moves_blocked"
        case moveTaskFailed = "move_task_failed"
        case noWorkers = "no_workers"
        case workersBlocked = "workers_blocked"
        case workersSilent = "workers_silent"
        case deadJobsExpiring = "dead_jobs_expiring"
        case jobsFailing = "jobs_failing"
        case queuePaused = "queue_paused"
        case runsMissed = "runs_missed"
        case jobsUnmatched = "jobs_unmatched"
        case deadLettersBlocked = "dead_letters_blocked"
        case consumerStuck = "consumer_stuck"
        case keysFull = "keys_full"
        case retriesFull = "retries_full"
        case keysMissing = "keys_missing"
        case backlogGrowing = "backlog_growing"
        case backlogSlow = "backlog_slow"
        case backlogHeld = "backlog_held"
        case topicUnderReplicated = "topic_under_replicated"
        case zoneMajority = "zone_majority"
        case backupOld = "backup_old"
        case archiveBehind = "archive_behind"
        case deadLetters = "dead_letters"
        case workflowsStuck = "workflows_stuck"
        case jobsDead = "jobs_dead"
        case deadQueueJobs = "dead_queue_jobs"
        case hubDisconnected = "hub_disconnected"
        case leafOversized = "leaf_oversized"
        case remoteUnusable = "remote_unusable"
        case mqttDropped = "mqtt_dropped"
        case providerUnreachable = "provider_unreachable"
        case openToAnyone = "open_to_anyone"
        case usersBehind = "users_behind"
        case usersDisabled = "users_disabled"
        case usersOrphaned = "users_orphaned"
        case usersShadowed = "users_shadowed"
        case usersNearLimit = "users_near_limit"
        case rootKeyMissing = "root_key_missing"
        case rootKeyUnused = "root_key_unused"
        case clockWrong = "clock_wrong"
        case timeZonesDiffer = "time_zones_differ"
        case topicsAhead = "topics_ahead"
        case diskSlow = "disk_slow"
        case loopBusy = "loop_busy"
        case diskLow = "disk_low"
        case budgetLow = "budget_low"
        case memoryLow = "memory_low"
        case certificateExpiring = "certificate_expiring"
        case standbyLagging = "standby_lagging"
        case standbyOrphaned = "standby_orphaned"
        case restoreUnfinished = "restore_unfinished"
        case topicInert = "topic_inert"
        case topicSingleReplica = "topic_single_replica"
        case copyLagging = "copy_lagging"
        case settingsUnchecked = "settings_unchecked"
        case consumersUnchecked = "consumers_unchecked"
        case nodeUnchecked = "node_unchecked"
    }

    /// The text for a person: one title without a period, and whole sentences for the rest.
    struct Text: Sendable {
        let title: String
        let cause: String
        let remedy: String
    }

    /// Names another finding, of which one is a consequence.
    struct Cause: Hashable, Sendable {
        let kind: Kind
        var node: String?
        var topic: TopicName?
        var consumer: String?
    }

    var severity: Severity
    let kind: Kind
    var node: String?
    /// The account of a finding that has no topic.
    var account: AccountName?
    var topic: TopicName?
    var consumer: String?
    /// The client ID of an MQTT session.
    var clientID: String?
    /// The consumer that the finding may be about if a node could see all, which a silence can name.
    var suspect: ConsumerScan.DeadLetterSource?
    /// Orders the findings of one kind, with the largest first.
    var weight: UInt64 = 0
    /// The findings that would explain this one, into the first of which it is folded.
    var causes: [Cause] = []
    /// The findings that are folded into this one.
    var consequences: [Finding] = []
    /// Runs only for the findings that are listed, of which there are far fewer than topics.
    let text: @Sendable () -> Text

    var asCause: Cause { Cause(kind: kind, node: node, topic: topic, consumer: consumer) }

    /// The names of the things that the finding is about, as JSON fields and as metric labels.
    var subject: [(String, String)] {
        let account = (topic?.account ?? account).flatMap { $0.isGlobal ? nil : $0.description }
        let fields = [
            ("node", node), ("account", account), ("topic", topic?.name.text),
            ("consumer", consumer), ("client_id", clientID),
        ]
        return fields.compactMap { name, value in value.map { (name, $0) } }
    }

    func isCovered(by scope: Silence.Scope) -> Bool {
        func matches(_ wanted: ByteString, _ value: String?) -> Bool {
            wanted.isEmpty || wanted.text == value
        }
        func names(_ topic: TopicName?, _ consumer: String?) -> Bool {
            matches(scope.topic, topic?.name.text) && matches(scope.consumer, consumer)
        }
        return scope.kind.text == kind.rawValue && matches(scope.node, node)
            && matches(scope.account, (topic?.account ?? account)?.description)
            && (names(topic, consumer) || names(suspect?.topic, suspect?.consumer))
    }

    /// The finding as a user of the account `reader` gets it.
    func entry(for reader: AccountName) -> DoctorReport.Finding {
        var text: Text = text()
        if let owner = topic?.account ?? account { text = text.scoped(to: owner, for: reader) }
        let names = Dictionary(uniqueKeysWithValues: subject)
        var entry = DoctorReport.Finding()
        entry.severity = "\(severity)"
        entry.kind = kind.rawValue
        entry.node = names["node"]
        entry.account = names["account"]
        entry.topic = names["topic"]
        entry.consumer = names["consumer"]
        entry.title = text.title
        entry.cause = text.cause + result
        entry.remedy = text.remedy
        return entry
    }

    /// A sentence about the consequences, with a leading space; empty if there are none.
    private var result: String {
        let parts = Kind.counts(in: consequences).compactMap { kind, count in
            let all = consequences.lazy.filter { $0.kind == kind }
            let names = all.compactMap { $0.consumer ?? $0.topic?.description }.prefix(3)
            let examples = Array(names) + (count > 3 ? ["others"] : [])
            // These refusals share a limit with this one, and may have ended as well.
            let phrase =
                kind == .topicRefusing && self.kind == kind
                ? "refused publishes in " + Wording.count(count, "other topic") : kind.phrase(count)
            return phrase.map { "\($0) (\(Wording.list(examples)))" }
        }
        return parts.isEmpty ? "" : " As a result: \(parts.joined(separator: ", "))."
    }
}

extension Finding.Kind {
    /// Counts the findings of each kind that occurs.
    static func counts(in findings: [Finding]) -> [(kind: Self, count: Int)] {
        let counts = Dictionary(findings.map { ($0.kind, 1) }, uniquingKeysWith: +)
        return allCases.compactMap { kind in counts[kind].map { (kind, $0) } }
    }

    private static func counted(_ count: Int, _ noun: String, _ rest: String) -> String {
        Wording.count(count, noun) + (rest.isEmpty ? "" : " " + rest)
    }

    private static let queuePhrases: [Self: (noun: String, rest: String)] = [
        .queueIncomplete: ("incomplete queue", ""),
        .noWorkers: ("queue", "without workers"),
        .workersBlocked: ("queue", "with blocked workers"),
        .workersSilent: ("queue", "with silent workers"),
        .jobsFailing: ("queue", "with failing jobs"),
        .queuePaused: ("paused queue", ""),
        .runsMissed: ("queue", "with missed runs"),
        .workflowsStuck: ("queue", "with stuck workflows"),
        .jobsDead: ("queue", "with dead jobs"),
        .deadJobsExpiring: ("queue", "about to delete dead jobs"),
        .deadQueueMissing: ("queue", "with a missing dead-letter queue"),
        .movesBlocked: ("queue", "with blocked moves"),
        .moveTaskFailed: ("failed move task", ""),
        .deadQueueJobs: ("dead-letter queue", "with jobs"),
    ]

    private static let linkPhrases: [Self: (noun: String, rest: String)] = [
        .hubDisconnected: ("node", "without a hub"),
        .leafOversized: ("node", "with messages too large for a link"),
        .remoteUnusable: ("node", "with an unusable remote"),
        .mqttDropped: ("account", "with dropped MQTT messages"),
        .mqttQueueLarge: ("large MQTT queue", ""),
    ]

    private static let userPhrases: [Self: (noun: String, rest: String)] = [
        .openToAnyone: ("node", "open to anyone"),
        .usersBehind: ("node", "with outdated users"),
        .usersDisabled: ("account", "with disabled users"),
        .usersOrphaned: ("removed account", "with users"),
        .usersShadowed: ("account", "with shadowed users"),
        .usersNearLimit: ("account", "near the limit on users"),
        .rootKeyMissing: ("account", "with unusable access keys"),
        .rootKeyUnused: ("key file", "with unused root keys"),
    ]

    /// Counts the findings of this kind for the summary; `nil` if the summary has them anyway.
    func phrase(_ count: Int) -> String? {
        func of(_ noun: String, _ rest: String = "") -> String { Self.counted(count, noun, rest) }
        return switch self {
        case .noQuorum, .nodeDown: nil
        case .diskHung: of("hung disk")
        case .diskFull: of("full disk")
        case .corruption: of("node", "with corrupt data")
        case .nodeRolledBack: of("node", "started from an older copy")
        case .topicLost: of("lost topic")
        case .topicLeaderless: of("topic", "without a leader")
        case .topicRefusing: of("topic", "refusing publishes")
        case .archiveUnreadable: of("topic", "with an unreadable archive")
        case .reloadRefused: of("refused reload")
        case .configurationDiffers: of("node", "with a different configuration")
        case .reloadPending: of("node", "waiting for a reload")
        case .restartPending: of("node", "waiting for a restart")
        case .settingsUnchecked: of("node", "whose settings were not compared")
        case .accountClosed: of("closed account")
        case .failoverUnfinished: of("unfinished failover")
        case .oldPrimaryOpen: of("account", "whose old primary may be open")
        case .messagesSaved: of("topic", "with saved messages")
        case .topicSingleReplica: of("topic", "with one replica")
        case .restoreUnfinished: of("unfinished restore")
        case .topicInert: of("inert topic")
        case .standbyStopped: Wording.count(count, "stopped standby", "stopped standbys")
        case .messagesExpired: of("consumer", "losing messages")
        case .messagesGivenUp: of("consumer", "with given-up messages")
        case .jobsUnmatched: of("work queue", "with unmatched jobs")
        case .queueIncomplete, .noWorkers, .workersBlocked, .workersSilent, .queuePaused,
            .runsMissed, .jobsDead, .deadQueueMissing, .movesBlocked, .moveTaskFailed,
            .deadQueueJobs, .jobsFailing, .deadJobsExpiring, .workflowsStuck:
            Self.queuePhrases[self].map { of($0.noun, $0.rest) }
        case .retriesFull: of("consumer", "without memory for retries")
        case .backlogHeld: of("consumer", "with planned waits")
        case .zoneMajority: "exposed to the loss of a zone"
        case .backupOld: of("account", "without a recent backup")
        case .topicsAhead: of("node", "with timestamps in the future")
        case .diskSlow: of("slow disk")
        case .loopBusy: of("busy node")
        case .standbyLagging: of("lagging standby")
        case .standbyOrphaned: of("account", "with topics of a former standby")
        case .budgetExhausted: of("exhausted budget")
        case .certificateExpired: of("node", "with an expired certificate")
        case .copyStopped: Wording.count(count, "stopped copy", "stopped copies")
        case .deadLettersBlocked: of("consumer", "with blocked dead letters")
        case .consumerStuck: of("stuck consumer")
        case .keysFull: of("consumer", "without space for further keys")
        case .keysMissing: of("consumer", "whose messages have no key")
        case .backlogGrowing: of("growing backlog")
        case .backlogSlow: of("slow consumer")
        case .topicUnderReplicated: of("topic", "under-replicated")
        case .archiveBehind: of("topic", "behind with archiving")
        case .deadLetters: of("topic", "with dead letters")
        case .hubDisconnected, .leafOversized, .remoteUnusable, .mqttDropped, .mqttQueueLarge:
            Self.linkPhrases[self].map { of($0.noun, $0.rest) }
        case .providerUnreachable: of("node", "without an identity provider")
        case .usersBehind, .usersDisabled, .usersOrphaned, .usersShadowed, .usersNearLimit,
            .rootKeyMissing, .rootKeyUnused, .openToAnyone:
            Self.userPhrases[self].map { of($0.noun, $0.rest) }
        case .clockWrong: of("node", "with a wrong clock")
        case .timeZonesDiffer: "different time zone rules"
        case .diskLow: of("nearly full disk")
        case .budgetLow: of("nearly exhausted budget")
        case .memoryLow: of("node", "with too little memory")
        case .certificateExpiring: of("node", "with an expiring certificate")
        case .copyLagging: Wording.count(count, "lagging copy", "lagging copies")
        case .consumersUnchecked: "some consumers not checked"
        case .nodeUnchecked: of("node", "not checked")
        }
    }
}
