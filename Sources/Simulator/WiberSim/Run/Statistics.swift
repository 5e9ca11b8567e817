/// Counts of the events in a run.
///
/// A run with few events proves little.
package struct Statistics: Sendable {
    /// The numbers of fired timers, and of stored batches, increments and messages of fast ingest.
    package struct Features: Sendable {
        /// The number of starts from an older copy of a disk.
        package var rollbacks: Int = 0
        package var firedTimers = 0
        package var atomicBatches = 0
        package var increments = 0
        package var ingested = 0
        /// The numbers of messages and of gaps that event streams have reported.
        package var events = 0
        package var gaps = 0
        package var jobs = Jobs()
        package var users = Users()
        package var sqs = SQS()
        package var moves = Moves()
        package var workflows: Workflows = Workflows()
        package var replacements: Replacements = Replacements()
    }

    /// The numbers of accepted MQTT connections, of acknowledged publishes, and of wills that arrived.
    package struct MQTT: Sendable {
        package var connections = 0
        package var publishes = 0
        package var wills = 0
        /// The readings that an event stream has carried.
        package var events = 0
        /// The messages of an HTTP client that have reached a device.
        package var deliveriesFromHTTP = 0
    }

    /// The numbers of messages copied between clusters, of outages of their link, and of
    /// reinstallations.
    package struct Regions: Sendable {
        package var copies = 0
        package var outages = 0
        package var reinstallations = 0
        /// The numbers of planned promotions, of undone ones, and of all other promotions.
        package var switchovers = 0
        package var undoneSwitchovers = 0
        package var promotions = 0
        /// The numbers of logs that a way back has continued, and of topics that it has saved.
        package var continuedTopics = 0
        package var savedTopics = 0
    }

    /// The numbers of objects that the log has recorded, and of requests that read from them.
    package struct Archive: Sendable {
        package var objects = 0
        package var reads = 0
    }

    /// The work on subject indexes, and the checks of the scenario `index`.
    package struct Index: Sendable {
        /// The numbers of files with new rows, of merges, and of files that replace lost ones.
        package var writtenFiles = 0
        package var mergedFiles = 0
        package var rebuiltFiles = 0
        /// The numbers of jobs that have looked up rows, and of jobs that a crash has interrupted.
        package var fileReads = 0
        package var crashes = 0
        /// The numbers of checked responses.
        package var gets = 0
        package var listings = 0
        package var conflicts = 0
        package var pendingCounts = 0
        /// The number of times that a disk was searched for erased subjects.
        package var erasureSearches = 0
        /// Whether a consumer has had too little memory to list its backlog.
        package var hasShrunkBacklog = false
        /// The most messages that one rollup has replaced.
        package var largestRollup = 0
        /// The bytes of segments from which the last start has recovered the event store.
        package var startBytes = 0
    }

    /// The checked events of the scenario `jobs`.
    package struct Jobs: Sendable {
        /// The numbers of reported states, and of jobs that a cancel or a purge has stopped.
        package var statuses = 0
        package var cancels = 0
        /// The numbers of later attempts, of revived dead jobs, and of stored runs of schedules.
        package var retries = 0
        package var redrives = 0
        package var scheduledRuns = 0
        /// The numbers of outcomes that workers have learned, and of deliveries that were handed back.
        package var answers = 0
        package var releases = 0
        /// The numbers of jobs that a repeated pull got again, and of dead jobs that have succeeded.
        package var repeats = 0
        package var lateSuccesses = 0
        /// The number of jobs that have died of their deadline.
        package var expiries = 0
        /// The number of redeliveries whose time of the first delivery was compared.
        package var timedDeliveries = 0
        package var erasures = 0
    }

    /// The checked events of the scenario `users`.
    package struct Users: Sendable {
        /// The numbers of changes that all nodes have confirmed, and that only some have.
        package var confirmed = 0
        package var unconfirmed = 0
        /// The numbers of admitted logins, of refused ones, and of connections that a removal closed.
        package var admitted = 0
        package var refused = 0
        package var revoked = 0
        /// The number of passwords that the standby has copied, and removed again.
        package var copiedRemovals = 0
        /// The numbers of planned switchovers, and of the revocations confirmed and refused in them.
        package var switchovers = 0
        package var confirmedInSwitchover = 0
        package var refusedInSwitchover = 0
    }

    /// The checked events of the scenario `sqs`.
    package struct SQS: Sendable {
        /// The numbers of messages for which each operation has succeeded.
        package var sends = 0
        package var receives = 0
        package var deletes = 0
        package var visibilityChanges = 0
        /// The numbers of confirmed purges, of compared counts, and of repeated requests.
        package var purges = 0
        package var counts = 0
        package var retries = 0
        /// The number of deliveries to the NATS worker.
        package var sharedJobs = 0
        /// The numbers of requests that were refused for a forgery, and for a dropped key.
        package var forgeries = 0
        package var droppedKeys = 0
        /// The number of requests that were answered around the last election.
        package var requestsInElection = 0
        /// The numbers of messages of FIFO queues that were confirmed, that followed another one of
        /// their group in a receive, and whose delete was refused.
        package var orderedSends = 0
        package var batchedReceives = 0
        package var lateDeletes = 0
        /// The number of entries of a batch that failed because an earlier one of their group did.
        package var blockedSends = 0
    }

    /// The checked moves of jobs between queues, in the scenarios `redrives` and `failover`.
    package struct Moves: Sendable {
        /// The numbers of committed copies, and of departing jobs that have stayed in their queue.
        package var arrivals = 0
        package var recalls = 0
        /// The numbers of jobs that move tasks have taken, and of tasks that have ended.
        package var taskDepartures = 0
        package var completedTasks = 0
        package var canceledTasks = 0
        /// The number of jobs that a restore had to have.
        package var restoredJobs = 0
        /// The numbers of departing jobs at planned switchovers, and at other promotions.
        package var switchedOver = 0
        package var promoted = 0
    }

    /// The checked events of workflows, in the scenarios `workflows` and `failover`.
    package struct Workflows: Sendable {
        /// The numbers of acknowledged requests that have added jobs, and that were stored before.
        package var requests: Int = 0
        package var repeatedRequests: Int = 0
        /// The numbers of requests from running jobs, and of refusals for a closed step.
        package var fanOuts: Int = 0
        package var closedSteps: Int = 0
        /// The numbers of jobs that were unblocked, and that were sent back from the dead.
        package var unblocked: Int = 0
        package var retried: Int = 0
        /// The numbers of jobs that run always, and have started after a failure in a lower step.
        package var startedWhileStuck: Int = 0
        package var startedAfterCancel: Int = 0
        /// The numbers of records with each end, and of records that an erasure has stored again.
        package var done: Int = 0
        package var skipped: Int = 0
        package var canceled: Int = 0
        package var erased: Int = 0
        /// The numbers of jobs that have ended without a record, and of missing ones that were skipped.
        package var unrecorded: Int = 0
        package var skippedMissing: Int = 0
        /// The numbers of workflows whose records were deleted, and whose names were used again.
        package var expired: Int = 0
        package var reusedNames: Int = 0
        /// The numbers of compared statuses and results, and of confirmed purges.
        package var statuses: Int = 0
        package var results: Int = 0
        package var purges: Int = 0
        /// The number of unfinished workflows at planned switchovers.
        package var switchedOver: Int = 0
        /// The number of jobs that have started in a restored or promoted copy of their workflow.
        package var startedAfterImport: Int = 0
    }

    /// The stored publishes with `Wiber-Replace-Id`, in the scenario `workflows`.
    package struct Replacements: Sendable {
        /// The numbers of those that found their ID free, and that found a running job.
        package var added: Int = 0
        package var successors: Int = 0
        /// The numbers of those that replaced a waiting or retrying job, a delayed one, and a successor.
        package var ofReadyJobs: Int = 0
        package var ofDelayedJobs: Int = 0
        package var ofSuccessors: Int = 0
    }

    /// The numbers of simulator events, of node turns, and of injected faults.
    package var events = 0
    package var turns = 0
    package var faults = 0
    /// The numbers of answered client requests and of acknowledged publishes.
    package var operations = 0
    package var acknowledged = 0
    /// The number of elected leaders in all groups, without the first leader of each.
    package var leaderChanges = 0
    /// The numbers of committed entries, and of processes that a disk error terminated.
    package var committed = 0
    package var diskDeaths = 0
    /// The number of installed snapshots.
    package var snapshots = 0
    /// The number of committed entries with relocated messages.
    package var relocations = 0
    package var archive = Archive()
    package var index = Index()
    /// The number of completed membership changes.
    package var membershipChanges = 0
    /// The number of conditions that stored publishes had to meet.
    package var conditionsMet = 0
    /// The numbers of completed backups and restores.
    package var backups = 0
    package var restores = 0
    /// The numbers of deliveries, of confirmed acknowledgements and of checkpoints of consumers.
    package var deliveries = 0
    package var confirmedAcks = 0
    package var checkpoints = 0
    /// The number of redeliveries that were checked against the lease of the delivery before.
    package var keptLeases = 0
    /// The number of committed copies of dead messages.
    package var deadLetters = 0
    package var features = Features()
    /// The numbers of marks that reached another account through an import, and of checked counts.
    package var importedMarks = 0
    package var accountCounts = 0
    package var mqtt = MQTT()
    package var regions = Regions()
    /// The number of times that a node has found a socket full.
    package var fullSockets = 0
    /// The number of complete checkpoints in the meta log.
    package var metaCheckpoints = 0
    /// The number of Raft steps that the reference implementation validated.
    package var validatedSteps = 0
    /// The number of machines that refused to start because of damaged data.
    package var refusals = 0
}
