/// A payload as a dictionary key.
///
/// Only the first 16 bytes are hashed, because the client's name and counter make them distinctive.
struct MessageText: Hashable {
    private let bytes: [UInt8]

    init(_ bytes: [UInt8]) { self.bytes = bytes }

    func hash(into hasher: inout Hasher) {
        bytes.withUnsafeBytes { text in
            hasher.combine(bytes: UnsafeRawBufferPointer(rebasing: text.prefix(16)))
        }
    }
}
