import Testing
import WiberBase

@Suite("The record of a finished job")
struct JobRecordTests {
    private static func record(_ form: JobForm) -> JobRecord {
        var place = WorkflowPlace(name: "order 17", step: 3, runsAlways: true)
        place.birth = Sequence(5)
        place.size = 9
        let purpose: JobRecord.Purpose =
            form == .outcome
            ? .workflow(place) : form == .run ? .run(schedule: "nightly") : .history
        var record = JobRecord(purpose, of: JobIdentity(key: "a".utf8, id: "b".utf8), end: .skipped)
        record.subject = Array("mail.a".utf8)
        record.created = Timestamp(1)
        record.finished = Timestamp(2)
        record.runTime = 3
        record.attempts = 4
        record.hasResult = true
        return record
    }

    @Test(arguments: [JobForm.outcome, .history, .run])
    func `a record is read as it was written, and never from a part`(form: JobForm) {
        let record = Self.record(form)
        record.withBody { body in
            #expect(body.jobForm == form && JobRecord(body) == record)
            #expect(body.encodedLength <= record.lengthMax)
            for length in 0..<body.payload.count {
                var part = body
                part.payload = UnsafeRawBufferPointer(rebasing: body.payload[..<length])
                #expect(JobRecord(part) == nil)
            }
        }
    }

    @Test func `a record with a size that no workflow reaches is invalid`() throws {
        var record = Self.record(.outcome)
        var place = try #require(record.place)
        place.size = .max
        record.purpose = .workflow(place)
        #expect(record.withBody { JobRecord($0) } == nil)
    }

    @Test func `the record of a workflow's job has its origin and its result`() {
        var record = Self.record(.outcome)
        record.origin = Sequence(7)
        record.givenID = [1]
        record.value = [0, 255]
        #expect(record.withBody { JobRecord($0) } == record)
    }
}
