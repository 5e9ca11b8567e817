import Testing
import WiberBase

@testable import WiberTopic

@Suite("The forms in a job queue's log")
struct StoredFormsTests {
    private struct Row {
        let form: JobForm?
        let length: UInt32
    }

    private var queue: TopicConfiguration {
        var settings = configuration()
        settings.stream.queue = JobQueue(keyToken: 2)
        return settings
    }

    private func subject(of form: JobForm?) -> String {
        form.map { String(decoding: $0.subject("a".utf8), as: UTF8.self) } ?? "t.a"
    }

    @Test(arguments: UInt64(1)...10)
    func `a leader, a follower and a replay from any checkpoint match a dictionary`(
        seed: UInt64
    ) throws {
        var random = RandomSource(seed: seed)
        var leader = TopicState(configuration: queue)
        var follower = TopicState(configuration: queue)
        var rows: [Sequence: Row] = [:]
        var log: [Chunk] = []
        var checkpoints: [[UInt8]] = []
        for index in UInt64(1)...60 {
            for sequence in rows.keys.sorted() where Int.random(in: 0..<8, using: &random) == 0 {
                leader.removeAtOnce(
                    sequence,
                    length: rows.removeValue(forKey: sequence)?.length ?? 0
                )
            }
            let choices: [JobForm?] = [nil, nil] + JobForm.allCases
            let forms = (0...index % 5).map { _ in choices[Int.random(in: 0..<5, using: &random)] }
            for form in forms { _ = leader.publish("x", subject: subject(of: form), wall: index) }
            let chunk = leader.finished(at: index)
            var unseen = forms[...]
            chunk.forEachMessage { message in
                rows[message.sequence] = Row(
                    form: unseen.removeFirst(),
                    length: UInt32(message.length)
                )
                return true
            }
            leader.applied(chunk)
            follower.follow(chunk)
            for topic in [leader, follower] { check(topic, rows, "seed \(seed), entry \(index)") }
            log.append(chunk)
            checkpoints.append(TopicCheckpoint(of: leader, at: LogIndex(index)).encoded)
        }
        for (position, bytes) in checkpoints.enumerated() {
            var topic = TopicState(configuration: queue)
            let checkpoint = try bytes.withUnsafeBytes { try TopicCheckpoint(decoding: $0) }
            checkpoint.restore(&topic, at: LogIndex(UInt64(position + 1)), start: LogIndex(1))
            for chunk in log[max(0, position - 3)...] { topic.recovered(chunk) }
            check(topic, rows, "seed \(seed), checkpoint \(position + 1)")
        }
    }

    private func check(_ topic: TopicState, _ rows: [Sequence: Row], _ comment: Comment) {
        let end = topic.appliedNextSequence
        let all = (1..<end.rawValue).map { Sequence($0) }
        #expect(all.map(topic.forms.form) == all.map { rows[$0]?.form }, comment)
        let dead = rows.values.filter { $0.form == .dead }
        #expect(topic.forms.dead.bytes == dead.reduce(0) { $0 + UInt64($1.length) }, comment)
        let ready = rows.filter { $0.value.form == nil }.keys.sorted()
        #expect(
            topic.forms.count(from: .zero, to: end) == UInt64(rows.count - ready.count),
            comment
        )
        let expected = all.map { start in ready.first { $0 >= start } ?? end }
        #expect(all.map(topic.firstReady) == expected, comment)
        let timed = rows.filter { $0.value.form == .delayed || $0.value.form == .schedule }
        #expect(topic.forms.firstTimed(from: .zero) == timed.keys.min(), comment)
        let newest = topic.start(ofNewestReady: 2)
        #expect(ready.filter { $0 >= newest } == Array(ready.suffix(2)), comment)
    }

    @Test func `a checkpoint and a follower know the jobs that state a deadline`() throws {
        var leader = TopicState(configuration: queue)
        var follower = TopicState(configuration: queue)
        let headers = Array("NATS/1.0\r\nWiber-Expires: 2030-01-01T00:00:00Z\r\n\r\n".utf8)
        for form in [nil, JobForm.dead, .delayed] {
            Array(subject(of: form).utf8).withUnsafeBytes { subject in
                headers.withUnsafeBytes { headers in
                    var body = MessageBody(payload: subject)
                    body.subject = subject
                    body.headers = headers
                    _ = leader.admit(body, digest: nil, wall: Timestamp(1))
                }
            }
        }
        _ = leader.publish("x", subject: subject(of: nil), wall: 1)
        let chunk = leader.finished(at: 1)
        leader.applied(chunk)
        follower.follow(chunk)
        var restarted = TopicState(configuration: queue)
        let bytes = TopicCheckpoint(of: leader, at: LogIndex(1)).encoded
        try bytes.withUnsafeBytes { try TopicCheckpoint(decoding: $0) }
            .restore(&restarted, at: LogIndex(1), start: LogIndex(1))
        for topic in [leader, follower, restarted] {
            let stated = topic.forms.statedDeadlines.first(9, in: .zero..<Sequence(.max))
            #expect(stated == [Sequence(1), Sequence(3)])
            #expect(topic.forms.form(of: Sequence(3)) == .delayed)
            #expect(topic.forms.count == 2)
        }
    }

    @Test func `an ordinary topic has no forms, whatever its subjects are`() {
        var topic = TopicState(configuration: configuration())
        _ = topic.publish("x", subject: subject(of: .dead), wall: 1)
        let chunk = topic.finished(at: 1)
        topic.applied(chunk)
        #expect(!chunk.header.hasForms)
        #expect(topic.firstReady(from: .zero) == Sequence(1))
    }
}
