import Foundation
import WiberAdminClient
import WiberAuth
import WiberBase
import WiberCredentials
import WiberManagementAPI
import WiberNodeClient

/// The file of an enrollment, with a name, a tab and a generated password on each line.
///
/// A password is on disk before its user is sent, so no interruption can lose it.
struct SavedPasswords {
    private let path: String
    private let descriptor: Int32
    private var passwords: [ByteString: Secret] = [:]

    /// Opens or creates the file, and locks it while `body` runs.
    static func with<Value>(_ path: String, _ body: (Self) throws -> Value) throws -> Value {
        let descriptor = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw OutputFile.failure(path) }
        defer { close(descriptor) }
        // The sync refuses a pipe or a terminal, which cannot be read back.
        guard flock(descriptor, LOCK_EX) == 0, fsync(descriptor) == 0 else {
            throw OutputFile.failure(path)
        }
        return try body(Self(path, descriptor))
    }

    private init(_ path: String, _ descriptor: Int32) throws {
        (self.path, self.descriptor) = (path, descriptor)
        guard let data = FileManager.default.contents(atPath: path) else {
            throw OutputFile.failure(path)
        }
        let lines = [UInt8](data).split(separator: 10, omittingEmptySubsequences: false)
        for (index, line) in lines.enumerated() where !line.isEmpty {
            let fields = line.split(separator: 9).map { ByteString(bytes: Array($0)) }
            guard fields.count == 2, fields[1].utf8.count == PasswordHash.generatedLength,
                index < lines.count - 1
            else {
                throw ClientError.file(
                    path: path,
                    reason: "Line \(index + 1) must have a name, a tab, a generated password and a"
                        + " line break. Correct or remove it, or use another file."
                )
            }
            passwords[fields[0]] = Secret(fields[1])
        }
    }

    /// Counts the users without a credential for which the file has no password.
    func missingCount(among users: [UserCreation]) -> Int {
        users.count { $0.lacksCredential && passwords[ByteString($0.name)] == nil }
    }

    /// Saves a password for each user without a credential, and returns the users with them.
    ///
    /// Only a command that `resumes` uses earlier passwords, which may be those of removed users.
    func assign(to users: [UserCreation], resumes: Bool) throws -> [UserCreation] {
        var users = users
        var added: [UInt8] = []
        for index in users.indices where users[index].lacksCredential {
            let name = users[index].name
            guard let saved = passwords[ByteString(name)] else {
                let made = PasswordHash.generate()
                added += "\(name)\t\(made.password.revealed)\n".utf8
                users[index].passwordHash = made.hash.revealed.text
                continue
            }
            guard resumes else {
                throw ClientError.file(
                    path: path,
                    reason: "The file already has a password for \(name). To continue an"
                        + " interrupted command, add --resume. Otherwise remove that line."
                )
            }
            users[index].password = saved.revealed.text
            try users[index].hashPassword()
        }
        try OutputFile.write(added[...], to: descriptor, path: path)
        guard fsync(descriptor) == 0 else { throw OutputFile.failure(path) }
        try OutputFile.sync(folder: URL(filePath: path).deletingLastPathComponent().path)
        return users
    }
}
