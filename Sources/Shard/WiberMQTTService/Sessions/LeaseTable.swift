/// The leases of one account on this node.
final class LeaseTable {
    private var byNumber: [UInt64: SessionLease] = [:]
    /// The leases that have written their record, by its subject.
    private var bySubject: [[UInt8]: SessionLease] = [:]
    private var lastNumber: UInt64 = 0

    var isEmpty: Bool { byNumber.isEmpty }

    /// The leases that have written their record, oldest first.
    var held: [SessionLease] { bySubject.values.sorted { $0.holder.lease < $1.holder.lease } }

    subscript(number: UInt64) -> SessionLease? { byNumber[number] }

    func holding(_ subject: [UInt8]) -> SessionLease? { bySubject[subject] }

    func makeNumber() -> UInt64 {
        lastNumber += 1
        return lastNumber
    }

    func add(_ lease: SessionLease) { byNumber[lease.holder.lease] = lease }

    /// Notes a lease's first write, and returns the lease that this write has displaced.
    func markHeld(_ lease: SessionLease) -> SessionLease? {
        bySubject.updateValue(lease, forKey: lease.subject)
    }

    func remove(_ lease: SessionLease) {
        byNumber[lease.holder.lease] = nil
        if bySubject[lease.subject] === lease { bySubject[lease.subject] = nil }
    }
}
