import WiberBase

/// The subscriber of a push consumer: its interest, heartbeats and flow control.
struct PushTarget {
    let subject: [UInt8]
    private let audience: Audience
    private let settings: ConsumerConfiguration.Push
    private(set) var reach = Reach.none
    private var nextHeartbeat = Instant.distantFuture
    /// Whether the next heartbeat is due as soon as there is a subscriber.
    var announcesItself = false

    private var window: FlowWindow
    /// The bytes that were sent after the last confirmed flow control request.
    private var unconfirmedBytes = 0
    /// The request that waits for a reply, and the unconfirmed bytes before it.
    private var request: (number: UInt64, bytes: Int, sentAt: Instant)?

    init(_ configuration: ConsumerConfiguration) {
        settings = configuration.push
        window = FlowWindow(isForCopy: configuration.servesCopy)
        subject = Array(settings.subject.utf8)
        audience = settings.group.isEmpty ? .plain : .queue(Array(settings.group.utf8))
    }

    var isBound: Bool { reach != .none }
    var isStalled: Bool { request != nil && unconfirmedBytes > window.bytes }
    var deadline: Instant { isBound ? nextHeartbeat : .distantFuture }

    /// Looks up the subscriber.
    ///
    /// A new one starts with a fresh window.
    mutating func checkInterest(_ host: any DispatchHost) {
        let wasBound = isBound
        reach = host.reach(of: subject, audience)
        guard isBound, !wasBound else { return }
        window.reset()
        (unconfirmedBytes, request) = (0, nil)
        let isDue = announcesItself && settings.heartbeat > 0
        nextHeartbeat = isDue ? host.now : host.now.adding(limit: settings.heartbeat)
        announcesItself = false
    }

    /// Counts a delivery of `size` bytes, and asks for a confirmation once half the window is used.
    mutating func didDeliver(size: Int, number: UInt64, at now: Instant, _ host: any DispatchHost) {
        nextHeartbeat = now.adding(limit: settings.heartbeat)
        guard settings.hasFlowControl else { return }
        unconfirmedBytes += size
        if unconfirmedBytes > window.bytes / 2 { requestConfirmation(number, host) }
    }

    /// Sends a flow control request, unless one is waiting for its reply.
    mutating func requestConfirmation(_ number: UInt64, _ host: any DispatchHost) {
        guard request == nil else { return }
        request = (number, unconfirmedBytes, host.now)
        host.send(.flowControl(number), to: subject)
    }

    /// Handles the client's reply to a flow control request.
    mutating func confirm(_ number: UInt64, at now: Instant) {
        guard let request, request.number == number else { return }
        unconfirmedBytes -= request.bytes
        window.adapt(to: now.since(request.sentAt))
        self.request = nil
    }

    /// Sends a heartbeat if one is due.
    ///
    /// It repeats an unanswered request, which may have been lost.
    mutating func sendHeartbeatIfDue(_ host: any DispatchHost, last: ConsumerPosition) {
        guard deadline <= host.now else { return }
        nextHeartbeat = host.now.adding(limit: settings.heartbeat)
        host.send(.heartbeat(last: last, stalledOn: request?.number), to: subject)
    }
}
