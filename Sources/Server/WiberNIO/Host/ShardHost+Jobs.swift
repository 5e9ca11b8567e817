import NIOCore
import NIOPosix
import WiberBackup
import WiberDedup
import WiberIndexFiles
import WiberLog
import WiberNode
import WiberShardContext

/// Runs the shard's blocking jobs on dedicated threads.
extension ShardHost {
    func run(_ job: LogJob) {
        threads.log.submit { state in
            guard state == .active else { return }
            do throws(DiskError) {
                try job.run(on: self.disk)
            } catch {
                return self.failed(error, .log) { self.run(job) }
            }
            self.loop.execute { self.handle(.logCompleted(job)) }
        }
    }

    func run(_ job: FlushJob) {
        threads.flush.submit { state in
            guard state == .active else { return }
            do throws(DiskError) {
                try job.run(on: self.disk)
            } catch {
                return self.failed(error, .flush) { self.run(self.core.renew(job)) }
            }
            // Fast publishers fill a disk between two checks of the watchdog.
            let space = self.watchdog.emergency?.measure()
            self.loop.execute {
                self.handle(.flushCompleted(job))
                if let space { self.handle(space) }
            }
        }
    }

    func run(_ job: MarkJob) {
        threads.mark.submit { state in
            guard state == .active else { return }
            do throws(DiskError) {
                try job.run(on: self.disk)
            } catch {
                return self.failed(error, nil) { self.run(job) }
            }
            self.loop.execute { self.handle(.markCompleted) }
        }
    }

    func run(_ plan: ReadPlan, token: UInt64) {
        threads.read.submit { state in
            guard state == .active else { return }
            let result = Result { () throws(LogError) in try plan.run(on: self.disk) }
            self.loop.execute { self.handle(.readCompleted(token: token, result)) }
        }
    }

    func run(_ plan: GroupRecovery, token: UInt64) {
        threads.read.submit { state in
            guard state == .active else { return }
            let result = Result { () throws(LogError) in try plan.run(on: self.disk) }
            self.loop.execute { self.handle(.recoveryCompleted(token: token, result)) }
        }
    }

    func run(_ job: IDJob, token: UInt64) {
        (job.isLookup ? threads.read : threads.flush).submit { state in
            guard state == .active else { return }
            do throws(DiskError) {
                let result = try job.run(on: self.disk)
                self.loop.execute { self.handle(.idsCompleted(token: token, result)) }
            } catch {
                self.end(because: error)
            }
        }
    }

    func run(_ job: IndexJob, token: UInt64) {
        (job.isLookup ? threads.read : threads.flush).submit { state in
            guard state == .active else { return }
            do throws(DiskError) {
                let result = try job.run(on: self.disk)
                // A purge by subject may wait for this file, which the shard will write again.
                if case .noSpace = result, let emergency = self.watchdog.emergency,
                    emergency.release(keepingHalf: true), let space = emergency.measure()
                {
                    self.loop.execute { self.handle(space) }
                }
                self.loop.execute { self.handle(.indexCompleted(token: token, result)) }
            } catch {
                self.end(because: error)
            }
        }
    }

    func run(_ job: ArchiveJob, token: UInt64) {
        guard let archive else { return }  // Without an archive the shard has no such jobs.
        archive.run(job) { result in
            self.loop.execute { self.handle(.archiveCompleted(token: token, result)) }
        }
    }

    func startWatchdog() {
        guard !isEnding else { return }
        let reports = Watchdog.Reports(
            event: { if !self.isEnding { self.handle($0) } },
            trace: callbacks.trace,
            failure: { self.end(because: $0) }
        )
        watchdog.start(reports)
    }

    private func end(because error: DiskError) {
        fail(
            "\(error). The node is stopping because the state of its files is unknown."
                + " Check the disk, then restart the node."
        )
    }

    /// Retries after a full disk, and otherwise halts
    /// (docs/design/write-ahead-log.md#write-errors).
    ///
    /// The job counts as blocked only once the emergency space is used up.
    private func failed(
        _ error: DiskError,
        _ job: DiskJob?,
        again: @escaping @Sendable () -> Void
    ) {
        guard error.isNoSpace else { return end(because: error) }
        if let emergency = watchdog.emergency, emergency.release(), let space = emergency.measure()
        {
            return loop.execute {
                self.handle(space)
                again()
            }
        }
        loop.execute {
            if let job { self.handle(.diskFull(job, path: error.path)) }
            self.loop.scheduleTask(in: Self.fullDiskRetry, again)
        }
    }
}
