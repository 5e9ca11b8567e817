package import WiberConsumer

/// Parses pull requests and remembers the last one, because workers repeat the same request.
package struct PullParser {
    /// The longest payload that is remembered, in bytes.
    private static let lengthMax = 256

    private var lastPayload: [UInt8] = []
    private var lastResult = PullRequest.parse(UnsafeRawBufferPointer(start: nil, count: 0))

    package init() {}

    /// Returns the same as `PullRequest.parse`.
    package mutating func parse(_ payload: UnsafeRawBufferPointer) -> Result<PullRequest, PullError>
    {
        guard payload.count <= Self.lengthMax else { return PullRequest.parse(payload) }
        if !lastPayload.withUnsafeBytes({ $0.elementsEqual(payload) }) {
            lastPayload.removeAll(keepingCapacity: true)
            lastPayload.append(contentsOf: payload)
            lastResult = PullRequest.parse(payload)
        }
        return lastResult
    }
}
