import WiberBase

/// Decides which pull requests a consumer with a priority policy serves.
///
/// As in nats-server, all group names of a consumer share one queue and one pin. The pin is not
/// logged: after a failover, the pinned client gets status 423 and competes again.
struct PriorityGroup {
    private(set) var pin: ConsumerPin?
    /// The time at which the pin ends, unless its client pulls again.
    private(set) var deadline = Instant.distantFuture
    private var lastID: UInt64 = 0

    /// Returns the reason why the policy refuses a request, and otherwise renews its pin.
    mutating func admit(
        _ request: PullRequest,
        _ settings: ConsumerConfiguration.Priority,
        at now: Instant
    ) -> ConsumerStatus? {
        if request.hasThreshold, settings.policy != .overflow {
            return .badRequest("Not a Overflow Priority consumer")
        }
        if request.pin != nil, settings.policy != .pinnedClient {
            return .badRequest("Not a Pinned Client Priority consumer")
        }
        guard settings.policy != .none else { return nil }
        guard !request.group.isEmpty else { return .badRequest("Priority Group missing") }
        guard settings.groups.contains(request.group) else {
            return .badRequest("Invalid Priority Group")
        }
        guard let claimed = request.pin else { return nil }
        guard claimed == pin?.id else { return .pinMismatch }
        deadline = now.adding(limit: settings.timeout)
        return nil
    }

    /// Returns a request's place in line, lowest first, or `nil` if it must wait.
    func rank(
        of request: PullRequest,
        _ policy: ConsumerConfiguration.PriorityPolicy,
        pending: UInt64,
        ackPending: UInt64
    ) -> UInt8? {
        switch policy {
        case .none: return 0
        case .prioritized: return request.priority
        case .pinnedClient: return request.pin == pin?.id ? 0 : nil
        case .overflow:
            let isOverflowing =
                request.pendingMin > 0 && pending >= request.pendingMin
                || request.ackPendingMin > 0 && ackPending >= request.ackPendingMin
            return isOverflowing || !request.hasThreshold ? 0 : nil
        }
    }

    /// Returns the current pin's ID, or the one that the next client gets.
    ///
    /// IDs come from cluster time, so that those of earlier leaders do not return.
    func pinID(at time: Timestamp) -> UInt64 { pin?.id ?? max(time.rawValue, lastID + 1) }

    /// Pins the client whose request has the turn, unless one is pinned already.
    mutating func pinCurrent(
        of pulls: inout PullQueue,
        id: UInt64,
        timeout: UInt64,
        _ host: any DispatchHost
    ) {
        guard pin == nil else { return }
        let new = ConsumerPin(id: id, group: pulls.pinCurrent(id), since: host.time)
        (pin, lastID, deadline) = (new, id, host.now.adding(limit: timeout))
        host.report(.pinned(new))
    }

    /// Ends the pin, and the waiting requests of its client.
    mutating func unpin(isTimeout: Bool, _ pulls: inout PullQueue, _ host: any DispatchHost) {
        guard let old = pin else { return }
        (pin, deadline) = (nil, .distantFuture)
        pulls.endPinned(host)
        host.report(.unpinned(group: old.group, isTimeout: isTimeout))
    }
}
