import WiberBase
import WiberReplica

/// The components that keep the jobs of queues (decision 146).
package struct JobKeeper {
    package let store: JobStore
    package let mover: JobMover
    let repair: JobRepair
    let expiry: DeadJobExpiry

    init(
        _ lower: BrokerDependencies,
        _ consumerLog: ConsumerLog,
        _ admission: PublishAdmission,
        _ retention: Retention,
        _ finishedJobs: FinishedJobs,
        _ purger: Purger
    ) {
        store = JobStore(lower, admission.commits, consumerLog, retention, finishedJobs)
        mover = JobMover(lower, consumerLog, admission, purger)
        repair = JobRepair(lower, consumerLog, admission, retention)
        expiry = DeadJobExpiry(lower, consumerLog, admission.rewriter.recent, retention)
    }
}
