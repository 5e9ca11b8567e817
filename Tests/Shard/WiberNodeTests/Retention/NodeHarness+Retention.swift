import Testing
import WiberBase

/// Helpers for the stream `S` with work-queue or interest retention.
extension NodeHarness {
    /// The number of messages, and the first and the last sequence.
    func contents(of stream: String = "S", at nodeIndex: Int = 0) -> [UInt64?] {
        let info = streams("INFO.\(stream)", at: nodeIndex)
        return ["messages", "first_seq", "last_seq"].map(info.number)
    }

    /// The consumer sequence and the stream sequence of a consumer's ack floor.
    func ackFloor(_ consumer: String = "C") -> [UInt64?] {
        let info = consumerAPI("INFO.S.\(consumer)")
        let floor = info.firstRange(of: "ack_floor").map { String(info[$0.upperBound...]) } ?? ""
        return ["consumer_seq", "stream_seq"].map(floor.number)
    }

    /// Kills a node and starts it again.
    func restart(_ nodeIndex: Int = 0) {
        kill(nodeIndex)
        start(nodeIndex)
        #expect(becomesReady(nodeIndex) && run { isSettled("S") })
    }
}

extension Worker {
    /// Pulls `count` messages, and returns their ack subjects.
    @discardableResult
    func take(_ count: Int, from consumer: String = "C") -> [String] {
        let before = ackSubjects.count
        pull("\(count)", from: consumer)
        #expect(waitForMessages(before + count))
        return Array(ackSubjects.dropFirst(before))
    }

    /// Sends a verdict for each ack subject, and waits for the confirmations.
    func confirm(_ subjects: some Collection<String>, _ verdict: String = "+ACK") {
        let expected = confirmations + subjects.count
        send(subjects.map { request($0, verdict) }.joined())
        #expect(harness.run { confirmations == expected })
    }

    /// The deliveries as `s<sequence>/c<consumer sequence>/d<count>/p<pending>`.
    var deliveries: [String] {
        ackSubjects.map { $0.split(separator: ".") }.map {
            "s\($0[5])/c\($0[6])/d\($0[4])/p\($0[8])"
        }
    }
}
