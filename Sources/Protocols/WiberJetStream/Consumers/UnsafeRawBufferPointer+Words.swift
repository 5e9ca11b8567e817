extension UnsafeRawBufferPointer {
    /// The bytes without the spaces and control characters at both ends.
    var trimmed: UnsafeRawBufferPointer {
        var (start, end) = (0, count)
        while start < end, self[start] <= 32 { start += 1 }
        while start < end, self[end - 1] <= 32 { end -= 1 }
        return UnsafeRawBufferPointer(rebasing: self[start..<end])
    }

    /// Returns the bytes after `word`, or `nil` if they do not start with it.
    @inline(__always)
    func rest(after word: StaticString) -> UnsafeRawBufferPointer? {
        let length = word.utf8CodeUnitCount
        guard count >= length else { return nil }
        for index in 0..<length where self[index] != word.utf8Start[index] { return nil }
        return UnsafeRawBufferPointer(rebasing: self[length...])
    }

    @inline(__always)
    func isWord(_ word: StaticString) -> Bool {
        count == word.utf8CodeUnitCount && rest(after: word) != nil
    }
}
