import WiberMQTT

/// The deliveries with QoS 1 or 2 that a client has not completed, by packet identifier.
///
/// The identifier of a stored message follows from its sequence. A node that takes over a session
/// therefore repeats a delivery with the same identifier, although no node has recorded it. Three
/// ranges keep the session's messages, retained messages and those of shared subscriptions apart.
struct FlightTable {
    /// The source of a message, which must learn when the delivery is done.
    enum Origin {
        case consumer(Feed, ack: [UInt8])
        case retained(RetainedLookup)
    }

    enum Stage {
        /// An earlier connection has sent PUBLISH, and this one has yet to repeat it.
        case inherited
        case sent
        /// The client has sent PUBREC, which is being recorded.
        case received
        /// The node has sent PUBREL.
        case released
        /// The client has sent PUBCOMP, and the identifier is free once that is recorded.
        case completed
    }

    struct Flight {
        let sequence: UInt64
        let qos: QoS
        var stage: Stage
        /// `nil` once the source has been told, or if an earlier connection had the message.
        var origin: Origin?

        var isCounted: Bool { stage != .inherited && stage != .completed }
    }

    private static let sessionIDs: ClosedRange<UInt16> = 1...49_152
    private static let retainedIDs: ClosedRange<UInt16> = 49_153...57_344
    private static let sharedIDs: ClosedRange<UInt16> = 57_345...65_535

    private var flights: [UInt16: Flight] = [:]
    /// The deliveries that count against the client's receive maximum.
    private(set) var count = 0
    private var sharedCount: UInt64 = 0

    init(_ outgoing: [SessionRecord.Outgoing]) {
        for entry in outgoing {
            self[entry.packetID] = Flight(
                sequence: entry.sequence,
                qos: entry.qos,
                stage: entry.isReceived ? .released : .inherited
            )
        }
    }

    subscript(packetID: UInt16) -> Flight? {
        get { flights[packetID] }
        set {
            let old =
                if let newValue { flights.updateValue(newValue, forKey: packetID) } else {
                    flights.removeValue(forKey: packetID)
                }
            count += (newValue?.isCounted == true ? 1 : 0) - (old?.isCounted == true ? 1 : 0)
            // An idle connection gives the memory of a burst back.
            if flights.isEmpty { flights = [:] }
        }
    }

    var memoryBytes: Int { flights.count * 192 }

    /// The deliveries in the order of their sequences.
    var sorted: [(packetID: UInt16, flight: Flight)] {
        flights.sorted { ($0.value.sequence, $0.key) < ($1.value.sequence, $1.key) }.map {
            ($0.key, $0.value)
        }
    }

    static func id(ofStored sequence: UInt64) -> UInt16 { id(sequence &- 1, in: sessionIDs) }
    static func id(ofRetained sequence: UInt64) -> UInt16 { id(sequence, in: retainedIDs) }
    static func isRetained(_ packetID: UInt16) -> Bool { retainedIDs.contains(packetID) }

    /// The identifier for the next message of a shared subscription, which may still be in use.
    mutating func nextSharedID() -> UInt16 {
        sharedCount += 1
        return Self.id(sharedCount, in: Self.sharedIDs)
    }

    private static func id(_ number: UInt64, in range: ClosedRange<UInt16>) -> UInt16 {
        range.lowerBound + UInt16(number % UInt64(range.upperBound - range.lowerBound + 1))
    }

    /// The deliveries that a later connection must continue.
    ///
    /// An inherited retained message is left out once all retained messages are read.
    func unfinished(readsRetained: Bool) -> [SessionRecord.Outgoing] {
        sorted.compactMap { packetID, flight in
            let isPassed = Self.isRetained(packetID) && !readsRetained
            guard !Self.sharedIDs.contains(packetID), flight.stage != .completed,
                flight.stage != .inherited || !isPassed
            else { return nil }
            let isReceived = flight.stage == .received || flight.stage == .released
            return SessionRecord.Outgoing(
                packetID: packetID,
                sequence: flight.sequence,
                qos: flight.qos,
                isReceived: isReceived
            )
        }
    }
}
