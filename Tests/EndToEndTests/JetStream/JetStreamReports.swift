/// The fields of a stream's info that tests use.
struct StreamReport: Decodable {
    struct State: Decodable {
        let messages: Int
        let firstSeq: Int
        let lastSeq: Int
    }
    let state: State
    let cluster: GroupReport?
}

/// The fields of a consumer's info that tests use.
struct ConsumerReport: Decodable {
    struct Position: Decodable {
        let consumerSeq: Int
        let streamSeq: Int

        /// The consumer sequence and the stream sequence, such as `c3/s2`.
        var text: String { "c\(consumerSeq)/s\(streamSeq)" }
    }
    struct Configuration: Decodable {
        let ackWait: Int?
        let filterSubject: String?
    }
    let created: String
    let config: Configuration
    let delivered: Position
    let ackFloor: Position
    let numAckPending: Int
    let numRedelivered: Int
    let numPending: Int
    let paused: Bool?
    let cluster: GroupReport?
}

/// The `cluster` object in the info of a stream or a consumer.
struct GroupReport: Decodable {
    let leader: String?
}

/// The acknowledgement of a publish.
struct PublishReport: Decodable {
    let seq: Int
    let duplicate: Bool?
}

/// An error of the JetStream API.
struct APIFailure: Error, Decodable {
    let code: Int
    let errCode: Int
    let description: String
}

/// Runs `body`, and returns its API error as `404/10014`, or `accepted` if there is none.
func outcome(of body: () throws -> Void) throws -> String {
    do {
        try body()
        return "accepted"
    } catch let failure as APIFailure {
        return "\(failure.code)/\(failure.errCode)"
    }
}

extension NATSConnection.Message {
    /// The status, or a delivery in the form `s2/c3/d1/p0`.
    ///
    /// The numbers are the stream sequence, the consumer sequence, the delivery count and the
    /// number of pending messages.
    var summary: String {
        let tokens = reply?.split(separator: ".") ?? []
        guard tokens.count == 9 else { return status ?? "no delivery: \(payload)" }
        return "s\(tokens[5])/c\(tokens[6])/d\(tokens[4])/p\(tokens[8])"
    }
}

extension [NATSConnection.Message] {
    var summaries: [String] { map(\.summary) }
}
