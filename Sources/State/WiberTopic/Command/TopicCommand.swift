public import WiberBase

/// An administrative request that a topic's leader carries out.
///
/// The encoding is one byte for the format version, one byte for the command, and then the
/// command's fields in little-endian order.
public enum TopicCommand: Equatable, Sendable {
    /// Deletes the messages before a sequence, or all messages if the topic ends earlier.
    case purge(before: Sequence)
    /// Deletes all messages except the given number of newest ones.
    case keep(newest: UInt64)
    /// Deletes the messages of matching subjects.
    case purgeSubject(SubjectPurge)
    /// Deletes one message.
    case remove(Sequence)
    /// Deletes one message if it still exists, and makes every replica erase its body.
    case erase(Sequence)
    /// Erases the deleted messages of a delay queue that its topic has copied up to a sequence.
    case eraseCopied(before: Sequence)
    /// Performs a part of the erasure of a message and its copies.
    case erasureStep(ErasureStep)
    /// Imports one block of the backup from which the topic is being restored.
    case importBlock([UInt8])

    private static let version: UInt8 = 1

    private enum Tag: UInt8 {
        case purge = 1
        case keep = 2
        case purgeSubject = 3
        case remove = 4
        case erase = 5
        case eraseCopied = 6
        case erasureStep = 7
        case importBlock = 20
    }

    /// The encoded command.
    public var encoded: [UInt8] {
        var bytes: [UInt8] = [Self.version]
        switch self {
        case .purge(let before):
            bytes.append(Tag.purge.rawValue)
            bytes.appendInteger(before.rawValue)
        case .keep(let count):
            bytes.append(Tag.keep.rawValue)
            bytes.appendInteger(count)
        case .purgeSubject(let purge):
            bytes.append(Tag.purgeSubject.rawValue)
            bytes.appendInteger(purge.before.rawValue)
            bytes.appendInteger(purge.keep)
            bytes += purge.pattern
        case .remove(let sequence):
            bytes.append(Tag.remove.rawValue)
            bytes.appendInteger(sequence.rawValue)
        case .erase(let sequence):
            bytes.append(Tag.erase.rawValue)
            bytes.appendInteger(sequence.rawValue)
        case .eraseCopied(let before):
            bytes.append(Tag.eraseCopied.rawValue)
            bytes.appendInteger(before.rawValue)
        case .erasureStep(let step):
            bytes.append(Tag.erasureStep.rawValue)
            step.encode(into: &bytes)
        case .importBlock(let block):
            bytes.append(Tag.importBlock.rawValue)
            bytes += block
        }
        return bytes
    }

    /// Decodes a command.
    ///
    /// - Throws: ``CodecError`` for an unknown version or command, or for missing or extra bytes.
    public static func decode(_ bytes: [UInt8]) throws(CodecError) -> TopicCommand {
        var result: Result<TopicCommand, CodecError> = .failure(.truncated(offset: 0))
        bytes.withUnsafeBytes { raw in
            var reader = ByteReader(raw)
            do throws(CodecError) {
                result = .success(try decode(&reader))
            } catch {
                result = .failure(error)
            }
        }
        return try result.get()
    }

    private static func decode(_ reader: inout ByteReader) throws(CodecError) -> TopicCommand {
        let version = try reader.integer(UInt8.self)
        guard version == Self.version else {
            throw .invalid(field: "version", value: UInt64(version))
        }
        let number = try reader.integer(UInt8.self)
        guard let tag = Tag(rawValue: number) else {
            throw .invalid(field: "command", value: UInt64(number))
        }
        let command: TopicCommand
        switch tag {
        case .purge: command = .purge(before: try reader.identifier())
        case .keep: command = .keep(newest: try reader.integer())
        case .purgeSubject:
            let before = try reader.identifier(Sequence.self)
            let keep = try reader.integer(UInt64.self)
            let pattern = Array(try reader.slice(reader.remaining))
            command = .purgeSubject(SubjectPurge(pattern: pattern, before: before, keep: keep))
        case .remove: command = .remove(try reader.identifier())
        case .erase: command = .erase(try reader.identifier())
        case .eraseCopied: command = .eraseCopied(before: try reader.identifier())
        case .erasureStep: command = .erasureStep(try ErasureStep(from: &reader))
        case .importBlock: command = .importBlock(Array(try reader.slice(reader.remaining)))
        }
        guard reader.remaining == 0 else {
            throw .invalid(field: "length", value: UInt64(reader.remaining))
        }
        return command
    }
}
