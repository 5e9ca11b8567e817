import WiberAdminClient
import WiberClient
import WiberJetStream
import WiberRemote
import WiberTerminal

/// Moves the streams of a remote into this cluster (decision 66).
///
/// It keeps no state of its own. Each step finds out from both clusters what is left to do.
struct Migration {
    let remote: String
    let origin: MigrationOrigin
    let target: JetStream
    let report: MigrationReport

    /// The time for which a mirror may make no progress, by default and if it needs an operator.
    private static let stallTimes = (any: Duration.seconds(120), fault: Duration.seconds(5))

    /// The progress of one stream.
    enum Stage: String {
        case new
        case copying
        case moved
        /// Another topic has the stream's name.
        case taken
    }

    struct Item {
        var plan: StreamPlan
        let stage: Stage
    }

    // MARK: Planning

    /// Looks at the streams on both sides, and changes nothing.
    func survey(_ names: [String]) async throws -> [Item] {
        var items: [Item] = []
        for name in names {
            var plan = try await origin.explained(as: remote) {
                let plan = try await origin.plan(name)
                try await origin.checkRead(of: plan)
                return plan
            }
            let stage = try await stage(of: plan)
            if stage == .taken { plan.obstacles.append(try await conflict(with: plan)) }
            if stage != .moved, let other = try await topic(overlapping: plan) {
                plan.obstacles.append("Its subjects overlap those of topic \(other).")
            }
            items.append(Item(plan: plan, stage: stage))
        }
        return items
    }

    private func stage(of plan: StreamPlan) async throws -> Stage {
        guard let info = try await target.describe(stream: plan.name) else { return .new }
        let mirror = info.object("config")?.object("mirror")
        if mirror?.object("external")?.text("api") == "$JS.\(remote).API" {
            return mirror?.text("name") == plan.name ? .copying : .taken
        }
        let last = info.object("state")?.number("last_seq") ?? 0
        guard last >= plan.lastSequence else { return .taken }
        return try await wasPromoted(plan) ? .moved : .taken
    }

    /// Explains why the topic with a stream's name is not its copy, and what to do.
    private func conflict(with plan: StreamPlan) async throws -> String {
        let info = try await target.describe(stream: plan.name)
        let removal = "`wiber topic rm \(plan.name)`"
        guard info?.object("config")?.object("mirror") == nil else {
            return
                "This cluster has a mirror of that name with another origin. Delete it with \(removal)."
        }
        guard try await wasPromoted(plan) else {
            return "This cluster has another topic of that name. If it has no data that you need,"
                + " delete it with \(removal)."
        }
        let last = info?.object("state")?.number("last_seq") ?? 0
        return "The topic here looks like an earlier copy that ends at sequence \(last), but the"
            + " origin has stored messages up to \(plan.lastSequence). Stop the origin's"
            + " publishers. If no client has written here, delete the topic with \(removal)."
            + " Otherwise publish the missing messages again."
    }

    /// Whether an ordinary topic has the origin's consumers and its oldest message.
    ///
    /// A mark in the topic's metadata would make clients fail that create it with its old settings.
    private func wasPromoted(_ plan: StreamPlan) async throws -> Bool {
        let consumers = try await target.names("CONSUMER.NAMES.\(plan.name)", field: "consumers")
        guard Set(consumers).isSuperset(of: plan.consumers.map(\.name)) else { return false }
        return try await StreamCursor.retrying {
            let original = RemoteStream(plan.name, on: origin.jetStream)
            guard let first = try await original.message(from: 1) else { return true }
            let copy = try await RemoteStream(plan.name, on: target).message(from: first.sequence)
            return copy?.sequence == first.sequence && copy?.subject == first.subject
                && copy?.payload == first.payload
        }
    }

    private func topic(overlapping plan: StreamPlan) async throws -> String? {
        for subject in plan.info.object("config")?.texts("subjects") ?? [] {
            var query = RawSettings()
            query.set("subject", subject)
            let names = try await target.ask("STREAM.NAMES", query).texts("streams")
            if let other = names.first(where: { $0 != plan.name }) { return other }
        }
        return nil
    }

    // MARK: Copying

    /// Starts the mirrors that are missing, waits until each has caught up, and verifies it.
    func copy(_ items: [Item], trustsCounts: Bool) async throws {
        for item in items where item.stage == .new {
            let filters = try await origin.filters(for: item.plan)
            let settings = item.plan.mirrorSettings(remote: remote, filters: filters)
            try await target.ask("STREAM.CREATE.\(item.plan.name)", settings)
        }
        for item in items where item.stage != .moved {
            try await awaitMirror(of: item.plan)
            var comparison = try StreamComparison(
                item.plan,
                origin: origin.jetStream,
                target: target
            )
            try await comparison.run(trustsCounts: trustsCounts)
            report.didVerify(item.plan, comparison)
        }
    }

    /// Waits until a mirror has the messages that the origin had at the survey.
    private func awaitMirror(of plan: StreamPlan) async throws {
        let goal = Int(clamping: plan.lastSequence)
        var bar = ProgressBar(what: "sequences of \(plan.name) copied", goal: goal)
        defer { bar.finish() }
        var progress = (sequence: UInt64(0), at: ContinuousClock.now)
        while true {
            let info = try await target.ask("STREAM.INFO.\(plan.name)")
            let (last, mirror) = (
                info.object("state")?.number("last_seq") ?? 0, info.object("mirror")
            )
            let error = mirror?.object("error")
            // `active` is negative before the first contact.
            if last >= plan.lastSequence, error == nil, mirror?.number("active") != nil { return }
            if last > progress.sequence { progress = (last, .now) }
            let isFault = error != nil && error?.number("code") != 503
            guard .now < progress.at + (isFault ? Self.stallTimes.fault : Self.stallTimes.any)
            else {
                let reason = error?.text("description") ?? "Check `wiber topic info \(plan.name)`."
                throw ClientError.unavailable("Copying \(plan.name) has stopped: \(reason)")
            }
            bar.show(Int(clamping: last))
            try await Task.sleep(for: .milliseconds(100))
        }
    }

    // MARK: Cutting over

    /// Completes the copies, moves the consumers, and then promotes the mirrors.
    ///
    /// No mirror is promoted unless the whole origin has been idle since the survey.
    func finish(_ items: [Item], trustsCounts: Bool) async throws {
        try await copy(items, trustsCounts: trustsCounts)
        let plans = items.filter { $0.stage != .moved }.map(\.plan)
        for plan in plans { try await requireIdle(plan) }
        for plan in plans { try await moveConsumers(of: plan) }
        for plan in plans { try await promote(plan) }
        for plan in plans where try await origin.plan(plan.name).lastSequence != plan.lastSequence {
            throw ClientError.refused(
                "The origin has stored messages in \(plan.name) after sequence"
                    + " \(plan.lastSequence), which were not moved. Stop its publishers. Then delete"
                    + " the topic from this cluster, and run this command again."
            )
        }
    }

    private func requireIdle(_ plan: StreamPlan) async throws {
        let now = try await origin.plan(plan.name)
        let starts = Dictionary(plan.consumers.map { ($0.name, $0.start) }) { $1 }
        guard now.lastSequence == plan.lastSequence, now.messages == plan.messages || plan.expires,
            !now.isSourcing, now.consumers.allSatisfy({ starts[$0.name] == .some($0.start) })
        else {
            throw ClientError.refused(
                "Stream \(plan.name) is still in use at the origin, so nothing was cut over. Stop"
                    + " its publishers and consumers, and run this command again."
            )
        }
    }

    private func moveConsumers(of plan: StreamPlan) async throws {
        let existing = try await target.names("CONSUMER.NAMES.\(plan.name)", field: "consumers")
        for consumer in plan.consumers {
            let path = "\(plan.name).\(consumer.name)"
            // An interrupted run has left the consumer at an earlier position.
            if existing.contains(consumer.name) { try await target.ask("CONSUMER.DELETE.\(path)") }
            try await target.ask("CONSUMER.CREATE.\(path)", consumer.request(in: plan.name))
        }
    }

    private func promote(_ plan: StreamPlan) async throws {
        var (settings, raisedLimit) = (plan.settings, UInt64?.none)
        if !plan.sources.isEmpty { settings.set("sources", try await origin.sources(of: plan)) }
        // Wiber counts a few more bytes for some messages, which must not push others out.
        let size = try await target.ask("STREAM.INFO.\(plan.name)").object("state")?.number("bytes")
        if let size, let limit = plan.info.object("config")?.number("max_bytes"), limit > 0,
            size > limit
        {
            settings.set("max_bytes", size)
            raisedLimit = size
        }
        try await target.ask("STREAM.UPDATE.\(plan.name)", settings)
        report.didMove(plan, raisedLimit: raisedLimit)
    }
}
