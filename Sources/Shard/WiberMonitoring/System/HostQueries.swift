/// The `$SYS` requests that wait for the host.
package final class HostQueries {
    /// The maximum number of queries that the host has not answered.
    private static let pendingMax = 32

    private let output: SystemOutput

    private var pending: [UInt64: (address: SystemOutput.Address?, field: String)] = [:]
    private var untaken: [HostQuery] = []
    private var nextToken: UInt64 = 1

    init(_ output: SystemOutput) { self.output = output }

    /// Adds a query, and returns `false` if too many wait.
    func add(
        _ kind: HostQuery.Kind,
        _ options: SystemOptions,
        replyTo address: SystemOutput.Address?
    ) -> Bool {
        guard pending.count < Self.pendingMax else { return false }
        pending[nextToken] = (address, kind == .statsz ? "statsz" : "data")
        untaken.append(HostQuery(token: nextToken, kind: kind, parameters: options.parameters))
        nextToken += 1
        return true
    }

    /// Returns the queries that were added since the last call.
    package func take() -> [HostQuery] {
        guard !untaken.isEmpty else { return [] }
        defer { untaken = [] }
        return untaken
    }

    /// Sends the host's answer to the requester.
    package func answer(_ token: UInt64, with answer: SystemAnswer) {
        guard let query = pending.removeValue(forKey: token), let address = query.address else {
            return
        }
        output.send(answer, as: query.field, to: address)
    }
}
