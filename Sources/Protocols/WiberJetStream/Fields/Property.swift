/// A key path that reads a stored property by its offset, which is many times faster.
struct Property<Root, Value>: Sendable {
    private let path: any WritableKeyPath<Root, Value> & Sendable
    /// `nil` if the property is computed, observed or behind a reference.
    private let offset: Int?

    init(_ path: any WritableKeyPath<Root, Value> & Sendable) {
        self.path = path
        offset = MemoryLayout<Root>.offset(of: path)
    }

    /// Lends the value to `body`, without a copy if the property is stored.
    @inline(__always)
    func withValue<Result>(in root: Root, _ body: (Value) -> Result) -> Result {
        guard let offset else { return body(root[keyPath: path]) }
        // SAFETY: `MemoryLayout.offset(of:)` guarantees that this access equals the key path's.
        return withUnsafePointer(to: root) {
            body((UnsafeRawPointer($0) + offset).assumingMemoryBound(to: Value.self).pointee)
        }
    }

    func isEqual(in root: Root, and other: Root) -> Bool where Value: Equatable {
        withValue(in: root) { own in withValue(in: other) { $0 == own } }
    }

    func set(_ value: Value, in root: inout Root) {
        guard let offset else {
            root[keyPath: path] = value
            return
        }
        // SAFETY: As in `withValue(in:_:)`.
        withUnsafeMutablePointer(to: &root) {
            let start: UnsafeMutableRawPointer = UnsafeMutableRawPointer($0) + offset
            start.assumingMemoryBound(to: Value.self).pointee = value
        }
    }
}
