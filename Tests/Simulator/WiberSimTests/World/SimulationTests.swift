import Foundation
import Testing

@testable import WiberSim

@Suite("A simulated cluster")
struct SimulationTests {
    @Test(arguments: [3, 11] as [UInt64])
    func `two runs of a seed in one process have the same trace`(seed: UInt64) {
        let first = Simulation.run(seed: seed)
        let second = Simulation.run(seed: seed)
        #expect(first.traceHash == second.traceHash)
        #expect(first.violation == nil, "\(first.violation?.text ?? "")")
    }

    /// Runs a scenario, which must pass, and returns what has happened in it.
    private func counts(of scenario: Scenario, seed: UInt64 = 9) -> Statistics {
        let report = Simulation.run(seed: seed, SimulationOptions(scenario))
        #expect(report.violation == nil, "\(report.violation?.text ?? "")")
        return report.statistics
    }

    @Test func `the users scenario has removals that close connections and reach a standby`() {
        let counts = counts(of: .users)
        let users = counts.features.users
        #expect(users.confirmed > 2 && users.unconfirmed > 2)
        #expect(users.admitted > 20 && users.refused > 5 && users.revoked > 3)
        #expect(users.copiedRemovals > 0)
        #expect(users.switchovers == 2)
        #expect(users.confirmedInSwitchover > 5 && users.refusedInSwitchover > 5)
        #expect(counts.metaCheckpoints > 0)
    }

    @Test func `the mixed scenario carries messages between MQTT and HTTP, in both directions`() {
        let counts = counts(of: .mixed)
        #expect(counts.mqtt.events > 50)
        #expect(counts.mqtt.deliveriesFromHTTP > 10)
        #expect(counts.confirmedAcks > 0)
    }

    @Test func `a run has enough publishes, faults and leader changes to be meaningful`() {
        let report = Simulation.run(seed: 3)
        #expect(report.statistics.acknowledged > 100)
        #expect(report.statistics.faults >= 5)
        #expect(report.statistics.leaderChanges >= 3)
        #expect(report.simulated >= 60_000_000_000)
    }

    @Test func `the operations scenario has backups, restores and conditional publishes`() {
        let counts = counts(of: .operations)
        #expect(counts.backups > 0 && counts.restores > 0)
        #expect(counts.conditionsMet > 100)
    }

    @Test func `a seed with tiered topics reads from the archive`() {
        let report = Simulation.run(seed: 4, SimulationOptions(.removals))
        #expect(report.violation == nil, "\(report.violation?.text ?? "")")
        #expect(report.statistics.archive.objects > 20)
        #expect(report.statistics.archive.reads > 20)
    }

    @Test func `the features scenario has timers, batches and increments`() {
        let counts = counts(of: .features)
        #expect(counts.features.firedTimers > 20 && counts.features.atomicBatches > 10)
        #expect(counts.features.increments > 20 && counts.features.ingested > 50)
    }

    @Test func `the MQTT scenario has reconnects, deliveries, wills and full sockets`() {
        let counts = counts(of: .mqtt)
        #expect(counts.mqtt.connections > 20 && counts.mqtt.wills > 20 && counts.fullSockets > 0)
        #expect(counts.mqtt.publishes > 200 && counts.deliveries > 400)
    }

    @Test func `the regions scenario has copies, outages and reinstallations`() {
        let counts = counts(of: .regions)
        #expect(counts.regions.copies > 200 && counts.importedMarks > 20)
        #expect(counts.regions.outages > 0 && counts.regions.reinstallations > 0)
    }

    @Test func `a dead letter is stored although a lost message had its sequence`() {
        #expect(Simulation.run(seed: 109, SimulationOptions(.failover)).violation == nil)
    }

    @Test func `a delayed job that has died within the lag does not die again`() {
        #expect(Simulation.run(seed: 18, SimulationOptions(.failover)).violation == nil)
    }

    @Test func `the failover scenario has switchovers, undos, promotions and saved topics`() {
        // Not every seed has all of them.
        let hasAll = (1...8).contains { (seed: UInt64) in
            let report = Simulation.run(seed: seed, SimulationOptions(.failover))
            #expect(report.violation == nil, "seed \(seed): \(report.violation?.text ?? "")")
            let counts = report.statistics.regions
            return counts.switchovers > 1 && counts.undoneSwitchovers > 0 && counts.promotions > 0
                && counts.continuedTopics > 0 && counts.savedTopics > 0
                && report.statistics.deadLetters > 0
        }
        #expect(hasAll)
    }

    @Test func `the accounts scenario has imported messages and checked counts`() {
        let counts = counts(of: .accounts)
        #expect(counts.importedMarks > 20 && counts.accountCounts > 200)
    }

    @Test func `the http scenario has events, gaps and confirmed receipts`() {
        let report = Simulation.run(seed: 9, SimulationOptions(.http))
        let counts = report.statistics
        #expect(report.violation == nil)
        #expect(
            counts.features.events > 100 && counts.features.gaps > 0 && counts.confirmedAcks > 0
        )
    }

    @Test func `the consumers scenario has confirmed acks, checkpoints and dead letters`() {
        // Not every seed has a consumer with dead letters.
        let hasAll = (3...8).contains { (seed: UInt64) in
            let report = Simulation.run(seed: seed, SimulationOptions(.consumers))
            #expect(report.violation == nil)
            let counts = report.statistics
            return counts.deliveries > 200 && counts.confirmedAcks > 10 && counts.keptLeases > 0
                && counts.checkpoints > 0 && counts.deadLetters > 0
        }
        #expect(hasAll)
    }

    @Test func `the metadata scenario has checkpoints of the meta log`() {
        let counts = counts(of: .metadata)
        #expect(counts.metaCheckpoints > 5 && counts.snapshots > 0)
    }

    @Test func `the rollbacks scenario starts nodes from older copies`() {
        #expect(counts(of: .rollbacks).features.rollbacks > 2)
    }

    @Test func `the relocations scenario relocates messages`() {
        let counts = counts(of: .relocations)
        #expect(counts.relocations > 5)
    }

    @Test func `the index scenario writes, merges, reads and rebuilds files`() {
        // Not every seed has a large rollup.
        let counts = counts(of: .index, seed: 2)
        #expect(counts.index.writtenFiles > 50)
        #expect(counts.index.mergedFiles > 10)
        #expect(counts.index.rebuiltFiles > 0)
        #expect(counts.index.fileReads > 100)
        #expect(counts.index.crashes > 0)
        #expect(counts.index.gets > 100)
        #expect(counts.index.listings > 10)
        #expect(counts.index.conflicts > 10)
        #expect(counts.index.pendingCounts > 30)
        #expect(counts.index.hasShrunkBacklog)
        #expect(counts.index.erasureSearches > 3)
        #expect(counts.index.largestRollup > 1_024)
        #expect(counts.conditionsMet > 200)
    }

    @Test func `the jobs scenario has a queue with UUIDs`() {
        #expect(counts(of: .jobs, seed: 7).features.jobs.timedDeliveries > 10)
    }

    @Test func `the jobs scenario retries, cancels, redrives and schedules jobs`() {
        let counts = counts(of: .jobs, seed: 2)
        #expect(counts.features.jobs.statuses > 100)
        #expect(counts.features.jobs.cancels > 10)
        #expect(counts.features.jobs.retries > 10)
        #expect(counts.features.jobs.redrives > 0)
        #expect(counts.features.jobs.expiries > 0)
        #expect(counts.features.jobs.answers > 100)
        #expect(counts.features.jobs.releases > 10)
        #expect(counts.features.jobs.repeats > 0)
        #expect(counts.features.jobs.scheduledRuns > 20)
        #expect(counts.features.jobs.erasures > 0)
        #expect(counts.checkpoints > 0)
    }

    @Test func `the sqs scenario has every operation, retries, forgeries and dropped keys`() {
        let sqs = counts(of: .sqs, seed: 2).features.sqs
        #expect(sqs.sends > 100 && sqs.receives > 100 && sqs.deletes > 50)
        #expect(sqs.visibilityChanges > 5 && sqs.purges > 0 && sqs.counts >= 6)
        #expect(sqs.retries > 10 && sqs.sharedJobs > 5 && sqs.requestsInElection > 10)
        #expect(sqs.forgeries > 10 && sqs.droppedKeys > 0)
        #expect(sqs.orderedSends > 50 && sqs.batchedReceives > 50 && sqs.lateDeletes > 5)
        #expect(sqs.blockedSends > 0)
    }

    @Test func `the redrives scenario has moves, recalls, tasks and restores`() {
        let counts = counts(of: .redrives, seed: 1)
        let moves = counts.features.moves
        #expect(moves.arrivals > 100 && moves.recalls > 0 && moves.taskDepartures > 20)
        #expect(moves.completedTasks > 0 && moves.canceledTasks > 0)
        #expect(counts.backups > 1 && counts.restores == counts.backups && moves.restoredJobs > 50)
    }

    @Test func `switchovers and promotions interrupt the moves between queues`() {
        // Not every seed has both.
        let hasBoth = [35, 42, 49, 70, 98, 112].contains { (seed: UInt64) in
            let moves = counts(of: .failover, seed: seed).features.moves
            return moves.arrivals > 50 && moves.switchedOver > 0 && moves.promoted > 0
        }
        #expect(hasBoth)
    }

    @Test func `the workflows scenario has every kind of start, end and replacement`() {
        // Not every seed has a job that ends on a full disk, or an erased record.
        let hasAll = [1, 4, 10, 16].contains { (seed: UInt64) in
            let counts = counts(of: .workflows, seed: seed)
            let (flows, replaced) = (counts.features.workflows, counts.features.replacements)
            let rare: [Int] = [
                flows.repeatedRequests, flows.fanOuts, flows.closedSteps, flows.retried,
                flows.startedWhileStuck, flows.startedAfterCancel, flows.skipped, flows.canceled,
                flows.erased, flows.unrecorded, flows.reusedNames, flows.startedAfterImport,
                replaced.successors, replaced.ofReadyJobs, replaced.ofDelayedJobs,
                replaced.ofSuccessors, counts.restores,
            ]
            return !rare.contains(0) && flows.unblocked > 50 && flows.done > 100
                && flows.expired > 20 && flows.statuses > 20 && flows.results > 10
        }
        #expect(hasAll)
    }

    @Test func `workflows begin during an upgrade`() {
        #expect(counts(of: .workflows, seed: 6).features.workflows.done > 20)
    }

    @Test func `workflows go on after switchovers and promotions`() {
        let hasBoth = [1, 6, 11, 21].contains { (seed: UInt64) in
            let flows = counts(of: .failover, seed: seed).features.workflows
            return flows.switchedOver > 0 && flows.startedAfterImport > 0
        }
        #expect(hasBoth)
    }

    @Test func `a seed of another scenario with a tiny index reads files`() {
        let report = Simulation.run(seed: 45, SimulationOptions(.operations))
        #expect(report.violation == nil, "\(report.violation?.text ?? "")")
        #expect(report.statistics.index.fileReads > 0)
    }

    @Test func `skipped faults are not injected`() {
        var options = SimulationOptions()
        options.faultsUntil = 0
        let report = Simulation.run(seed: 3, options)
        #expect(report.statistics.faults == 0)
        #expect(report.faults.isEmpty)
        #expect(report.violation == nil)
    }

    @Test func `a seed that does not fail cannot be shrunk`() {
        let result = Shrink.run(seed: 3) { _ in nil }
        #expect(result?.runs == nil)
    }

    @Test func `shrinking keeps exactly the faults that the failure needs`() throws {
        let all = Simulation.faults(seed: 3, SimulationOptions()).map(\.number)
        let needed = Set([all[2], all[5]])
        let last = Simulation.faults(seed: 3, SimulationOptions())[5].at
        let result = Shrink.run(seed: 3) { options in
            let isThere = options.without.isDisjoint(with: needed) && options.faultsUntil > last
            // Once a fault is skipped, only some variations reproduce the failure.
            let isSeen = options.without.isEmpty || options.variation % 7 == 3
            return isThere && isSeen ? Shrink.Failure(check: "log", at: last + 1) : nil
        }
        let left = Simulation.faults(seed: 3, try #require(result).options).map(\.number)
        #expect(Set(left) == needed)
    }

    @Test func `a trace has one JSON object per line, in the format of a node's log`() throws {
        var lines: [String] = []
        var options = SimulationOptions()
        options.faultsUntil = 0
        _ = Simulation.run(seed: 3, options, trace: TraceRecorder { lines.append($0) })
        #expect(lines.count > 10)
        for line in lines {
            let object = try JSONSerialization.jsonObject(with: Data(line.utf8)) as? [String: Any]
            #expect(object?["time"] is String)
            #expect(object?["level"] is String)
            #expect(object?["message"] is String)
        }
    }
}
