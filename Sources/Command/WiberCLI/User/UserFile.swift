import WiberAuth
import WiberBase
import WiberCredentials
import WiberManagementAPI
import WiberNodeClient

/// The file for `--from`: a name and an optional column on each line, or Mosquitto's password file.
///
/// All of it is checked before any user changes. No error repeats a password or a hash.
struct UserFile {
    private struct Line {
        let number: Int
        let name: String
        let column: String?
    }

    private let path: String
    private let bytes: [UInt8]

    init(_ contents: [UInt8], path: String) {
        self.path = path == "-" ? "standard input" : path
        // Spreadsheets write a byte order mark, which would become part of the first name.
        bytes = Array(contents.dropFirst(contents.starts(with: "\u{feff}".utf8) ? 3 : 0))
    }

    init(reading path: String) throws { self.init(try PayloadFile.read(path), path: path) }

    /// Returns the names, which may repeat.
    func names() throws -> [String] {
        try isFromMosquitto ? mosquittoEntries().map(\.name.text) : lines().map(\.name)
    }

    /// Returns the users that `make` creates from the names, with the file's credentials.
    func users(hasPasswords: Bool, _ make: (String) -> UserCreation) throws -> [UserCreation] {
        if isFromMosquitto {
            return try mosquittoEntries().map { entry in
                var user = make(entry.name.text)
                user.passwordHash = entry.hash.revealed.text
                return user
            }
        }
        var seen: Set<String> = []
        return try lines().map { line in
            guard seen.insert(line.name).inserted else {
                throw failure("Line \(line.number) repeats a name. Remove it.")
            }
            var user = make(line.name)
            if hasPasswords {
                try checkPassword(of: line)
                user.password = line.column
            } else if line.column.map(Self.isPublicKey) == false {
                throw failure(
                    "Line \(line.number) must have a public NKey after its tab. If the file has"
                        + " passwords, add --with-passwords."
                )
            } else {
                user.nkey = line.column
            }
            return user
        }
    }

    private func checkPassword(of line: Line) throws {
        let text = line.column ?? ""
        guard !Self.isPublicKey(text), HashFormat(Secret(text)) == nil else {
            throw failure("Line \(line.number) has an NKey or a hash. Move it to another file.")
        }
        guard ChosenPassword(Secret(text)) != nil else {
            throw failure("Line \(line.number): \(ChosenPassword.requirements)")
        }
    }

    private static func isPublicKey(_ text: String) -> Bool {
        text.hasPrefix("U") && text.utf8.count == 56
            && text.allSatisfy { $0.isUppercase || $0.isNumber }
    }

    /// The lines that are neither blank nor comments, split at their tabs.
    private var rows: [(number: Int, fields: [ArraySlice<UInt8>])] {
        let all = bytes.split(separator: 10, omittingEmptySubsequences: false)
        return all.enumerated().compactMap { index, line in
            guard let first = line.first(where: { !" \t\r".utf8.contains($0) }),
                first != UInt8(ascii: "#")
            else { return nil }
            return (number: index + 1, fields: line.split { $0 == 9 || $0 == 13 })
        }
    }

    /// No name has a colon, so the first entry tells the format.
    private var isFromMosquitto: Bool {
        rows.first?.fields.first?.contains(UInt8(ascii: ":")) == true
    }

    private func lines() throws -> [Line] {
        let all: [Line] = try rows.map { number, parts in
            let fields: [String] = parts.compactMap { String(validating: $0, as: UTF8.self) }
            guard fields.count == parts.count, fields.count <= 2, let name = fields.first else {
                throw failure("Line \(number) must be UTF-8 text with at most two columns.")
            }
            if let problem = StoredUser.problem(withName: ByteString(name)) {
                throw failure("Line \(number): \(problem)")
            }
            return Line(number: number, name: name, column: fields.dropFirst().first)
        }
        guard !all.isEmpty else { throw failure("There is no name. Write one on each line.") }
        return all
    }

    private func mosquittoEntries() throws -> [PasswordFile.Entry] {
        let entries: [PasswordFile.Entry]
        do {
            entries = try PasswordFile(bytes).entries
        } catch {
            throw failure("Line \(error.line): \(error.text).")
        }
        for (entry, row) in zip(entries, rows) {
            let user = StoredUser(name: entry.name, credentials: .passwords([entry.hash]))
            if let problem = user.problem { throw failure("Line \(row.number): \(problem)") }
        }
        return entries
    }

    private func failure(_ reason: String) -> ClientError { .file(path: path, reason: reason) }
}

extension UserCreation {
    var lacksCredential: Bool { nkey == nil && password == nil && passwordHash == nil }

    /// Replaces the password with its hash, because a node computes few slow hashes per request.
    mutating func hashPassword() throws {
        guard let text = password else { return }
        guard let hash = ChosenPassword(Secret(text))?.makeHash() else {
            throw ClientError.failed(.badArguments, "User \(name): \(ChosenPassword.requirements)")
        }
        passwordHash = hash.revealed.text
        password = nil
    }
}
