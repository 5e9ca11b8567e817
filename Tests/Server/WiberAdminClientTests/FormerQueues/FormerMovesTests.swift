import Testing
import WiberBase
import WiberConsumer
import WiberTopic

@testable import WiberAdminClient

@Suite("A job in several topics of a queue of commit c7260db3")
struct FormerMovesTests {
    private var queue = SampleQueue()

    private var jobs: [String] { get async throws { try await queue.converted().jobs } }

    @Test mutating func `a job that has died is dead, and its ID stays known`() async throws {
        queue.kill(queue.publish("a"), "a")
        #expect(try await jobs == ["dead a"])
        #expect(try await queue.converted().rows.first?.digest == SampleQueue.digest("a"))
    }

    @Test mutating func `a job that was sent back is ready`() async throws {
        queue.redrive(queue.kill(queue.publish("a"), "a"), "a")
        #expect(try await jobs == ["ready a"])
    }

    @Test(arguments: [false, true])
    mutating func `a job that has died again is dead once`(isDeleted: Bool) async throws {
        let again = queue.redrive(queue.kill(queue.publish("a"), "a"), "a")
        let letter = queue.kill(again, "a", ["Wiber-Redrive-Count: 1"])
        if isDeleted { queue.remove(again, from: .jobs) }
        #expect(try await queue.converted().stored.map(\.time) == [letter.time])
    }

    @Test mutating func `a job that was sent back and has finished is gone`() async throws {
        queue.remove(queue.redrive(queue.kill(queue.publish("a"), "a"), "a"), from: .jobs)
        queue.end("a", as: .done)
        #expect(try await jobs == [])
    }

    @Test mutating func `other jobs with the same ID all stay`() async throws {
        queue.kill(queue.publish("a"), "a")
        queue.delay("a")
        queue.remove(queue.publish("a"), from: .jobs)
        queue.end("a", as: .done)
        queue.publish("a")
        #expect(try await jobs == ["dead a", "delayed a", "ready a"])
    }

    @Test(arguments: [false, true])
    mutating func `a delayed job that has become due has only its later form`(
        dies: Bool
    ) async throws {
        let headers = queue.delay("a")
        let ready = queue.add(to: .jobs, subject: "mail.acme.send", headers: headers)
        if dies {
            queue.kill(ready, "a", headers)
            queue.remove(ready, from: .jobs)
        }
        #expect(try await jobs == [dies ? "dead a" : "ready a"])
        #expect(try await queue.converted().rows.first?.digest == SampleQueue.digest("a"))
    }

    @Test mutating func `a delayed job that has finished between the captures is gone`()
        async throws
    {
        queue.delay("a")
        queue.delay("b")
        queue.delay("c", by: 1 << 40)
        for id in ["a", "c"] { queue.end(id, as: .done) }
        queue.noteCopies(before: 5)
        #expect(try await jobs == ["delayed b", "delayed c"])
    }

    @Test mutating func `a due job stays unless the queue has copied it`() async throws {
        queue.add(to: .delayed, subject: "due.mail.acme.send", headers: queue.delay("a"))
        queue.noteCopies(before: 3)
        let due = queue.add(to: .delayed, subject: "due.mail.acme.send", headers: queue.delay("b"))
        let stored = try await queue.converted().stored
        #expect(stored.map(\.summary) == ["delayed b"])
        #expect(
            stored.first?.timer
                == JobForm.timer(at: due.time, subject: Array("$JOB.delayed.acme".utf8))
        )
    }

    @Test mutating func `a position in an earlier topic of delayed jobs drops none`() async throws {
        queue.noteCopies(before: 100)
        queue.add(to: .delayed, subject: "due.mail.acme.send", headers: queue.delay("a"))
        #expect(try await jobs == ["delayed a"])
    }

    @Test(arguments: [3, 4] as [UInt64])
    mutating func `a schedule does not repeat a run from between the captures`(
        copied: UInt64
    ) async throws {
        queue.add(to: .delayed, subject: "schedule.daily", timer: queue.now)
        let newest = queue.add(to: .delayed, subject: "schedule.daily", timer: queue.now)
        queue.noteCopies(before: copied)
        let result = try await queue.converted()
        #expect(result.stored.map(\.time) == [newest.time])
        #expect(result.consumers.positions.count == (copied == 4 ? 1 : 0))
        #expect(
            ScheduleMark.time(in: result.consumers.positions) == (copied == 4 ? queue.now : .zero)
        )
    }
}
