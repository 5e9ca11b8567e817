import WiberBackup
import WiberBase
import WiberSim

@testable import WiberNode
@testable import WiberShardContext

extension ArchiveSettings {
    /// Settings under which a few hundred messages fill several objects within a second.
    static var small: ArchiveSettings {
        var settings = ArchiveSettings()
        (settings.objectBytes, settings.pageBytes, settings.cacheBytes) = (
            8 << 10, 2 << 10, 96 << 10
        )
        (settings.interval, settings.readTimeout) = (.milliseconds(500), .seconds(2))
        (settings.retryDelay, settings.retryDelayMax) = (.milliseconds(100), .milliseconds(400))
        return settings
    }
}

extension NodeHarness {
    /// Runs an archive job, which takes effect even if its node crashes meanwhile.
    func runArchive(_ nodeIndex: Int, _ token: UInt64, _ job: ArchiveJob) {
        let epoch = machines[nodeIndex].epoch
        after(microseconds(500...5_000)) { $0.perform(job, token, nodeIndex, epoch) }
    }

    private func perform(_ job: ArchiveJob, _ token: UInt64, _ nodeIndex: Int, _ epoch: Int) {
        guard !holdsArchiveJob(nodeIndex, job) else {
            return after(.milliseconds(50)) { $0.perform(job, token, nodeIndex, epoch) }
        }
        let result = Result { () throws(ArchiveError) in try job.run(on: archive) }
        guard machines[nodeIndex].epoch == epoch else { return }
        handle(nodeIndex, .archiveCompleted(token: token, result))
    }

    /// Runs until `condition` holds, which is too costly to evaluate after every event.
    func eventually(within seconds: UInt64 = 20, _ condition: () -> Bool) -> Bool {
        for _ in 0..<10 * seconds {
            if condition() { return true }
            run(for: .milliseconds(100))
        }
        return condition()
    }
}
