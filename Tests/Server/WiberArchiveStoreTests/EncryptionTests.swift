import Foundation
import Testing
import WiberBackup
import WiberBase

@testable import WiberArchiveStore

@Suite("Archive encryption")
struct EncryptionTests {
    private static let frame = 65_536 + 28

    private let scratch: Scratch
    private let store: any ArchiveStore
    private let plain: DirectoryArchive
    private let key: ArchiveKeyID
    private let path: String

    init() throws {
        scratch = try Scratch()
        let archive = try scratch.archive(keys: firstKey)
        (store, key, path) = (archive.store, archive.key, "t/a" + archive.key.suffix)
        plain = DirectoryArchive(scratch.path + "/archive")
    }

    /// The frame is from Python's `cryptography` package.
    @Test func `the format and the key's ID do not change`() throws {
        #expect("\(key)" == "ded1039917305210")
        let frame = "ZGVmZ2hpamtsbW5vfEnHmhtbOHLtjxizVDhaeXW5HxCj"
        try plain.put(path, Array(try #require(Data(base64Encoded: frame))))
        #expect(try store.read(path, 0..<99) == Array("hello".utf8))
    }

    @Test func `the same bytes never give the same object`() throws {
        var objects: Set<[UInt8]> = []
        for _ in 0..<2 {
            try store.put(path, Array("confidential".utf8))
            objects.insert(try plain.read(path, 0..<99))
        }
        #expect(objects.count == 2)
        #expect(!objects.contains { $0.firstRange(of: "confidential".utf8) != nil })
    }

    @Test func `a changed, truncated, extended or reordered object is damaged`() throws {
        try store.put(path, sample(2 * 65_536 + 9))
        let (sealed, frame) = (try plain.read(path, 0..<1 << 20), Self.frame)
        var variants = [0, 5, frame - 1, frame, 2 * frame, 2 * frame + 28, sealed.count - 1].map {
            Array(sealed[..<$0])
        }
        variants.append(sealed + [0])
        variants.append(
            Array(sealed[frame..<2 * frame] + sealed[..<frame] + sealed[(2 * frame)...])
        )
        variants.append(Array(sealed[..<frame] + sealed[(2 * frame)...]))
        for offset in [0, 12, frame - 1, frame + 99, sealed.count - 1] {
            variants.append(sealed)
            variants[variants.count - 1][offset] ^= 1
        }
        for (index, variant) in variants.enumerated() {
            try plain.put(path, variant)
            #expect(
                failure { try store.read(path, 0..<1 << 20) }.contains("is corrupt"),
                "\(index)"
            )
        }
    }

    @Test func `an object can move with its archive, but not within it`() throws {
        try store.put(path, [1, 2, 3])
        let sealed = try plain.read(path, 0..<99)
        for other in ["t/b", "u/a"].map({ $0 + key.suffix }) {
            try plain.put(other, sealed)
            #expect(failure { try store.read(other, 0..<3) }.contains("is corrupt"))
        }
        let copy = try Scratch()
        let copied = try copy.archive(keys: firstKey).store
        try DirectoryArchive(copy.path + "/archive").put(path, sealed)
        #expect(try copied.read(path, 0..<3) == [1, 2, 3])
        withExtendedLifetime(copy) {}
    }

    @Test func `the first key encrypts, and the others still decrypt`() throws {
        try store.put(path, [1])
        try store.put("t/plain", [2])
        let rotated = try scratch.archive(keys: "# New\r\n\(secondKey)  # May\n\n\(firstKey)\n")
        #expect(rotated.key != key && rotated.key != .plain)
        #expect(try rotated.store.read(path, 0..<1) == [1])
        #expect(try rotated.store.read("t/plain", 0..<1) == [2])
        for keys in [secondKey, nil] {
            let store = try scratch.archive(keys: keys).store
            #expect(throws: ArchiveError.unknownKey(key)) { try store.read(path, 0..<1) }
            #expect(throws: ArchiveError.unknownKey(key)) { try store.put(path, [3]) }
        }
    }

    @Test func `an invalid key file is refused without showing a key`() {
        let error = failure { try scratch.archive(keys: "\(firstKey)\n\n\(secondKey.dropLast())") }
        #expect(error.contains("keys:3: Invalid archive key") && !error.contains("c4c4c4"))
        #expect(failure { try scratch.archive(keys: "# None\n") }.contains("has no key"))
        #expect(failure { try ArchiveKeys(file: scratch.path + "/none") }.contains("No such file"))
    }
}
