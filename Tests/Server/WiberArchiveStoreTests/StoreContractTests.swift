import Foundation
import NIOHTTP1
import Testing
import WiberBackup
import WiberBase
import WiberConfig

@testable import WiberArchiveStore

/// The behavior that all stores share.
///
/// To test another S3 server, set `WIBER_TEST_S3` to `s3://BUCKET`, and the `AWS_` variables.
@Suite("Archive stores")
struct StoreContractTests {
    enum Kind: CaseIterable {
        case directory, bucket, encryptedDirectory, encryptedBucket
    }

    private let scratch: Scratch

    init() throws { scratch = try Scratch() }

    @Test(arguments: Kind.allCases)
    func `a range ends where the object ends`(kind: Kind) throws {
        let (store, suffix) = try open(kind)
        for size in [0, 1, 65_536, 150_000] {
            let (path, bytes) = ("c/7-orders@shop/\(size)\(suffix)", sample(size))
            try store.putAndVerify(path, bytes)
            let ranges = [
                0..<1 << 30, size..<Int.max, size / 2..<size / 2, size / 3..<size, 0..<65_536,
            ]
            for range in ranges {
                let isEqual =
                    try store.read(path, range) == Array(bytes[range.clamped(to: 0..<size)])
                #expect(isEqual, "\(range) of \(size)")
            }
        }
        #expect(throws: ArchiveError.missing(object: "c/none" + suffix)) {
            try store.read("c/none" + suffix, 0..<1)
        }
        #expect(failure { try store.read("../other", 0..<1) }.contains("cannot use the path"))
    }

    @Test(arguments: [Kind.directory, .encryptedBucket])
    func `a large object is stored whole`(kind: Kind) throws {
        let (store, suffix) = try open(kind)
        let bytes = sample(12 << 20 + 5)
        try store.putAndVerify("large" + suffix, bytes)
        let middle = (6 << 20 - 50)..<(6 << 20 + 50)
        #expect(try store.read("large" + suffix, middle) == Array(bytes[middle]))
        try store.remove(["large" + suffix])
    }

    @Test(arguments: [Kind.directory, .bucket])
    func `a listing has objects and folders, until they are deleted`(kind: Kind) throws {
        let store = try open(kind).store
        let names = (10..<35).map { "object-\($0)" } + ["ü &<'+=%20"]
        for name in names { try store.put("a/b@c/" + name, [1]) }
        try store.put("a/b@cd/other", [2])
        try store.put("a/top", [3])
        try store.put("a/top", [4])
        #expect(try store.read("a/top", 0..<9) == [4])
        #expect(try store.list("a/b@c") == names)
        #expect(try store.list("a") == ["b@c/", "b@cd/", "top"])
        #expect(try store.list("") == ["a/"])
        #expect(try store.list("a/b") == [])
        try store.remove(names.map { "a/b@c/" + $0 } + ["a/none", "none/none"])
        #expect(try store.list("a/b@c") == [])
        #expect(try store.list("a") == ["b@cd/", "top"])
    }

    @Test func `only the selected multipart uploads are aborted`() throws {
        let store = try open(.bucket).store
        let bucket = try #require((store as? EncryptedArchive)?.store as? S3Archive)
        for path in ["t@a/old", "t@a/new", "t@ab/old"] {
            try bucket.client.send(
                S3Request(method: .POST, key: bucket.prefix + "/" + path, query: ["uploads": ""])
            )
        }
        try store.removeUnfinished(in: "t@a") { $0 == "old" }
        #expect(try unfinished(in: "t@a", of: store) == ["new"])
        #expect(try unfinished(in: "t@ab", of: store) == ["old"])
    }

    @Test func `a directory hides partial files, and removes the selected ones`() throws {
        let store = try scratch.archive().store
        try store.put("t/whole", [1])
        for name in ["old.messages.1", "new.messages.2"] {
            try scratch.file("archive/t/\(name).partial", "x")
        }
        #expect(try store.list("t") == ["whole"])
        try store.remove(["t/whole"])
        try store.removeUnfinished(in: "t") { $0 == "old.messages" }
        #expect(try unfinished(in: "t", of: store) == ["new.messages"])
        try store.removeUnfinished(in: "t") { _ in true }
        #expect(
            try FileManager.default.contentsOfDirectory(atPath: scratch.path + "/archive") == []
        )
    }

    @Test func `a missing root is an error, and is never created`() throws {
        let store = try ArchiveLocation(scratch.path + "/absent").open().store
        let errors = [
            failure { try store.put("a/b", [1]) }, failure { try store.read("a/b", 0..<1) },
            failure { try store.list("a") }, failure { try store.remove(["a/b"]) },
        ]
        for error in errors { #expect(error.hasSuffix("is not a directory. Create or mount it.")) }
        #expect(!FileManager.default.fileExists(atPath: scratch.path + "/absent"))
    }

    private func unfinished(in folder: String, of store: any ArchiveStore) throws -> [String] {
        var names: [String] = []
        try store.removeUnfinished(in: folder) {
            names.append($0)
            return false
        }
        return names
    }

    private func open(_ kind: Kind) throws -> (store: any ArchiveStore, suffix: String) {
        var environment = ProcessInfo.processInfo.environment
        var text = scratch.path
        if kind == .bucket || kind == .encryptedBucket {
            text = (environment["WIBER_TEST_S3"] ?? "s3://wiber") + "/a prefix/\(UUID().uuidString)"
            if environment["WIBER_TEST_S3"] == nil {
                let moto = try Moto.running()
                environment = moto.address.merging(moto.keys) { $1 }
            }
        }
        var location = try ArchiveLocation(text)
        if kind == .encryptedDirectory || kind == .encryptedBucket {
            location.keyFile = try scratch.file("keys", firstKey)
        }
        let archive = try location.open(environment: environment)
        return (archive.store, archive.key.suffix)
    }
}
