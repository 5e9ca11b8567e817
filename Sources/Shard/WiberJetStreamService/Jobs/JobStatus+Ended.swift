import WiberBase
import WiberBroker
import WiberConsumer
import WiberJSON
import WiberJetStream
import WiberTopic

/// The status of a job that its queue no longer stores (docs/design/jobs.md#results).
extension JobStatus {
    /// Describes a job by its last event, with a result that counts as dropped until it is added.
    init(of job: JobIdentity, after trace: JobTrace?) {
        self.init()
        id = ByteString(bytes: job.id).text
        key = ByteString(bytes: job.key).text
        guard let trace, let outcome = trace.outcome else {
            if Mutant.missingJobIsDone.isOn { state = .done }
            isRemoved = state == .unknown && trace != nil
            return
        }
        let summary = JobSummary(trace.time)
        state = outcome == .done ? .done : .canceled
        attempts = summary.attempts
        created = trace.created
        finished = trace.time
        isResultDropped = summary.hasResult
    }

    /// Describes a job by its record.
    init(_ record: JobRecord) {
        self.init()
        id = ByteString(bytes: record.job.id).text
        key = ByteString(bytes: record.job.key).text
        subject = ByteString(bytes: record.subject).text
        state = record.end == .canceled ? .canceled : .done
        isSkipped = record.end == .skipped
        attempts = record.attempts
        releases = record.releases
        created = record.created
        finished = record.finished
        runTime = record.runTime
        isResultDropped = record.hasResult
        if let place = record.place { add(place) }
        if let value = record.value { _ = add(result: value) }
    }

    /// Describes a job for a list, which says nothing about results.
    init(listing record: JobRecord) {
        var bare: JobRecord = record
        (bare.hasResult, bare.value) = (false, nil)
        self.init(bare)
    }

    mutating func add(_ place: WorkflowPlace) {
        workflow = place.name.text
        step = UInt64(place.step)
        runsAlways = place.runsAlways
    }

    /// Adds a stored result, unless an import has made its JSON invalid.
    mutating func add(_ stored: JobResult) {
        guard add(result: stored.value) else { return }
        attempts = stored.attempts
        releases = stored.releases
        created = stored.created
    }

    private mutating func add(result value: [UInt8]) -> Bool {
        switch JobOutput(stored: value) {
        case .json(let json) where Self.isValid(json): result = json
        case .bytes(let bytes): resultBytes = bytes
        case .json, .dropped: return false
        }
        isResultDropped = false
        return true
    }

    /// Leaves the result out, and says so if there was one.
    mutating func dropResult() {
        isResultDropped = isResultDropped || result != nil || resultBytes != nil
        (result, resultBytes) = (nil, nil)
    }

    private static func isValid(_ value: [UInt8]) -> Bool {
        value.withUnsafeBytes { bytes in
            var json = JSONReader(bytes)
            return UTF8Check.isValid(bytes) && (try? json.skip()) != nil && (try? json.end()) != nil
        }
    }
}
