import Crypto
import Foundation
import WiberBackup

/// Encrypts the objects of another store whose names end in the suffix of a key.
///
/// An object is a series of AES-256-GCM frames and has no header, so a range takes one request.
///
///     size   field
///     12     nonce       random
///     n      ciphertext  65,536 bytes; in the last frame 0 ... 65,535
///     16     tag         also covers the frame's number (8 bytes, little-endian, from 0) and
///                        one byte that is 1 in the last frame
///
/// The key is derived from the object's path below the archive's root. A renamed object therefore
/// fails authentication, while a copy of the whole archive stays readable.
struct EncryptedArchive: ArchiveStore {
    private static let frameBytes = 64 << 10
    private static let sealedBytes = frameBytes + 28
    /// An offset beyond every object, to which ranges are cut so that they cannot overflow.
    private static let offsetMax = 1 << 50

    let store: any ArchiveStore
    let keys: ArchiveKeys

    func list(_ folder: String) throws(ArchiveError) -> [String] { try store.list(folder) }

    func put(_ path: String, _ bytes: [UInt8]) throws(ArchiveError) {
        guard let key = try keys.key(of: path) else { return try store.put(path, bytes) }
        let sealed: [UInt8]
        do {
            sealed = try bytes.withUnsafeBytes { try Self.seal($0, with: key) }
        } catch {
            throw .failed(what: "encrypt \(path)", reason: "\(error). Report this as a bug.")
        }
        try store.put(path, sealed)
    }

    /// Reads a range, which must not start after the end of an encrypted object.
    ///
    /// Only the last frame proves where an object ends, so such a range looks like a truncation.
    func read(_ path: String, _ range: Range<Int>) throws(ArchiveError) -> [UInt8] {
        guard let key = try keys.key(of: path) else { return try store.read(path, range) }
        let range = range.clamped(to: 0..<Self.offsetMax)
        let first = range.lowerBound / Self.frameBytes
        let end = max(range.lowerBound, range.upperBound - 1) / Self.frameBytes + 1
        let sealed = try store.read(path, first * Self.sealedBytes..<end * Self.sealedBytes)
        do {
            return try sealed.withUnsafeBytes { try Self.open($0, first..<end, range, with: key) }
        } catch {
            throw .damaged(object: path, reason: "it was changed, truncated or renamed")
        }
    }

    func remove(_ paths: [String]) throws(ArchiveError) { try store.remove(paths) }

    func removeUnfinished(
        in folder: String,
        where isAbandoned: (String) -> Bool
    ) throws(ArchiveError) {
        try store.removeUnfinished(in: folder, where: isAbandoned)
    }

    private static func seal(
        _ bytes: UnsafeRawBufferPointer,
        with key: SymmetricKey
    ) throws -> [UInt8] {
        let last = bytes.count / frameBytes
        var sealed: [UInt8] = []
        sealed.reserveCapacity(bytes.count + (last + 1) * (sealedBytes - frameBytes))
        for number in 0...last {
            let plain = UnsafeRawBufferPointer(
                rebasing: bytes[(number * frameBytes)...].prefix(frameBytes)
            )
            let box = try AES.GCM.seal(
                plain,
                using: key,
                authenticating: label(number, isLast: number == last)
            )
            guard let frame = box.combined else { throw CryptoKitError.incorrectParameterSize }
            frame.withUnsafeBytes { sealed.append(contentsOf: $0) }
        }
        return sealed
    }

    /// Decrypts `frames` up to the object's last one, and returns their part of `range`.
    private static func open(
        _ sealed: UnsafeRawBufferPointer,
        _ frames: Range<Int>,
        _ range: Range<Int>,
        with key: SymmetricKey
    ) throws -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(min(sealed.count, range.count))
        for number in frames {
            let start = (number - frames.lowerBound) * sealedBytes
            let frame = UnsafeRawBufferPointer(rebasing: sealed[start...].prefix(sealedBytes))
            let isLast = frame.count < sealedBytes
            let box = try AES.GCM.SealedBox(combined: frame)
            let plain = try AES.GCM.open(
                box,
                using: key,
                authenticating: label(number, isLast: isLast)
            )
            let offset = number * frameBytes
            let part = (range.lowerBound - offset..<range.upperBound - offset).clamped(
                to: 0..<plain.count
            )
            plain.withUnsafeBytes {
                bytes.append(contentsOf: UnsafeRawBufferPointer(rebasing: $0[part]))
            }
            if isLast { break }
        }
        return bytes
    }

    private static func label(_ number: Int, isLast: Bool) -> Data {
        withUnsafeBytes(of: UInt64(number).littleEndian) { Data($0) } + [isLast ? 1 : 0]
    }
}
