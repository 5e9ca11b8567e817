import WiberBase
import WiberReplica

/// The components that keep the jobs of queues (decision 146).
package struct JobKeeper {
    package let store: JobStore
    package let mover: JobMover
    package let unfinished: UnfinishedJobs
    let repair: JobRepair
    let expiry: DeadJobExpiry
    let resultExpiry: ResultExpiry

    init(
        _ lower: BrokerDependencies,
        _ consumerLog: ConsumerLog,
        _ admission: PublishAdmission,
        _ retention: Retention,
        _ finishedJobs: FinishedJobs,
        _ purger: Purger
    ) {
        store = JobStore(lower, admission, consumerLog, retention, finishedJobs)
        mover = JobMover(lower, consumerLog, admission, purger)
        resultExpiry = ResultExpiry(lower.replicas.groups, store)
        unfinished = admission.rewriter.unfinishedJobs
        repair = JobRepair(lower, consumerLog, admission, retention)
        expiry = DeadJobExpiry(lower, consumerLog, admission.rewriter.recent, retention)
    }
}
