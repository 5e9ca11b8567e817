extension [UInt8] {
    /// Returns whether the array has the same bytes as a buffer.
    package func isEqual(to other: UnsafeRawBufferPointer) -> Bool {
        count == other.count && withUnsafeBytes { $0.elementsEqual(other) }
    }
}
