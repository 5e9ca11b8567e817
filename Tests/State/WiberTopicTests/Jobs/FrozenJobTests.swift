import TestDisk
import Testing
import WiberBase

@testable import WiberTopic

@Suite("Frozen formats: the records and the forms of jobs")
struct FrozenJobTests {
    /// A checkpoint, which is compared by the sets that it gives to a topic.
    private struct Checkpoint: Equatable {
        let encoded: [UInt8]
        let forms: [JobForm?]
        let workflowJobs: [Sequence]

        init(of topic: TopicState, encoded: [UInt8]) {
            self.encoded = encoded
            forms = (1...11).map { topic.forms.form(of: Sequence($0)) }
            workflowJobs = topic.forms.workflowJobs.first(11, in: .zero..<Sequence(.max))
        }
    }

    /// One sample for each purpose, end and flag, with a different value in every field.
    private static var records: [JobRecord] {
        var place = WorkflowPlace(name: "order", step: 1, runsAlways: false)
        (place.birth, place.size) = (Sequence(2), 3)
        var always: WorkflowPlace = place
        always.runsAlways = true
        var done: JobRecord = record(.workflow(place), end: .done)
        (done.weight, done.givenID) = (9, Array("given".utf8))
        (done.hasResult, done.value) = (true, Array("{}".utf8))
        var dropped: JobRecord = record(.history, end: .done)
        dropped.hasResult = true
        return [
            done, record(.workflow(always), end: .skipped), dropped,
            record(.run(schedule: "nightly"), end: .canceled),
        ]
    }

    private static func record(_ purpose: JobRecord.Purpose, end: JobRecord.End) -> JobRecord {
        var record = JobRecord(purpose, of: JobIdentity(key: "acme".utf8, id: "id".utf8), end: end)
        record.subject = Array("shop.acme.mail".utf8)
        (record.created, record.finished) = (Timestamp(4), Timestamp(5))
        (record.runTime, record.attempts, record.releases) = (6, 7, 8)
        return record
    }

    private static var emptyQueue: TopicState {
        var settings: TopicConfiguration = configuration()
        settings.stream.queue = JobQueue(keyToken: 2)
        return TopicState(configuration: settings)
    }

    /// The forms that have a set in a checkpoint, in the order of the sample's messages.
    private static let forms: [JobForm] = [
        .delayed, .dead, .schedule, .result, .tasks, .blocked, .outcome, .history, .run,
    ]

    /// Returns a queue with one message in each form, and then the ready job of a workflow.
    private static func queueWithAllForms() -> TopicState {
        var topic: TopicState = emptyQueue
        for form in forms {
            let subject = String(decoding: form.subject("a".utf8), as: UTF8.self)
            _ = topic.publish("x", subject: subject, wall: 1)
        }
        let headers: String =
            "NATS/1.0\r\nWiber-Workflow: order\r\nWiber-Step: 1\r\n"
            + "Wiber-Workflow-Place: 10 1\r\nWiber-Job-Id: charge\r\n\r\n"
        Array("t.a".utf8).withUnsafeBytes { subject in
            Array(headers.utf8).withUnsafeBytes { headers in
                var body = MessageBody(payload: subject)
                body.subject = subject
                body.headers = headers
                _ = topic.admit(body, digest: nil, wall: Timestamp(1))
            }
        }
        let chunk: Chunk = topic.finished(at: 1)
        topic.applied(chunk)
        return topic
    }

    @Test func `the subject and the payload of a record have their recorded bytes`() throws {
        let differences: [String] = try Recording.differences(of: "job", Self.records) {
            record,
            bytes in
            record.withBody { body in
                let subject: [UInt8] = body.subject.map(Array.init) ?? []
                bytes += [UInt8(subject.count)] + subject
                bytes += body.payload
            }
        } decode: { reader in
            let length: UInt8 = try reader.integer()
            let subject: [UInt8] = Array(try reader.slice(Int(length)))
            var body = MessageBody(payload: try reader.slice(reader.remaining))
            return subject.withUnsafeBytes { subject in
                body.subject = subject
                return JobRecord(body)
            }
        }
        #expect(differences == [])
    }

    @Test func `a checkpoint with the sets of all forms has its recorded bytes`() throws {
        let topic: TopicState = Self.queueWithAllForms()
        let sample = Checkpoint(
            of: topic,
            encoded: TopicCheckpoint(of: topic, at: LogIndex(1)).encoded
        )
        #expect(sample.forms == Self.forms + [nil, nil])
        #expect(sample.workflowJobs == [Sequence(10)])
        let differences: [String] = try Recording.differences(of: "topic-sets", [sample]) {
            $1 += $0.encoded
        } decode: { reader in
            let bytes: UnsafeRawBufferPointer = try reader.slice(reader.remaining)
            var restored: TopicState = Self.emptyQueue
            try TopicCheckpoint(decoding: bytes)
                .restore(&restored, at: LogIndex(1), start: LogIndex(1))
            return Checkpoint(of: restored, encoded: Array(bytes))
        }
        #expect(differences == [])
    }

    @Test func `the forms and the ends keep their numbers`() throws {
        #expect(try Recording.differences(of: "job-form", JobForm.self) == [])
        #expect(try Recording.differences(of: "job-end", JobRecord.End.self) == [])
    }
}
