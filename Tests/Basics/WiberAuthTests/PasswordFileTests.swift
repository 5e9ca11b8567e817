import Testing
import WiberAuth
import WiberBase

@Suite("Hashes and password files")
struct PasswordFileTests {
    private static let digest = String(repeating: "A", count: 86) + "=="
    private static let hash = "$7$101$c2FsdA==$" + digest

    private func problem(in text: String) -> PasswordFile.Problem? {
        do {
            _ = try PasswordFile(Array(text.utf8))
            return nil
        } catch {
            return error
        }
    }

    @Test func `a hash gives its parameters`() {
        let pbkdf2 = HashFormat.pbkdf2(iterations: 101, salt: "c2FsdA==", digest: Self.digest)
        let sha512 = HashFormat.sha512(salt: "c2FsdA==", digest: Self.digest)
        #expect(HashFormat(Secret(Self.hash)) == pbkdf2)
        #expect(HashFormat(Secret("$6$c2FsdA==$" + Self.digest)) == sha512)
    }

    @Test(arguments: ["pa$$word$", "$", "$$", "$6", "$ 1$x", "$money"])
    func `a text without the form of a hash is plain`(text: String) {
        #expect(!Secret(text).isHash && HashFormat.problem(with: Secret(text)) == nil)
    }

    @Test(arguments: [
        "$7$0$c2FsdA==$", "$7$+1$c2FsdA==$", "$7$99999999999$c2FsdA==$", "$7$c2FsdA==$", "$7$1$$",
        "$7$1$c2FsdA$", "$6$101$c2FsdA==$", "$6$c2Fs.A==$", "$6$c2FsdA==$A", "$5$c2FsdA==$",
        "$argon2id$c2FsdA==$", "$2a$05$",
    ])
    func `a malformed or unknown hash is refused, and is not shown`(start: String) throws {
        let text = try #require(HashFormat.problem(with: Secret(start + Self.digest)))
        #expect(text.firstRange(of: "c2Fs") == nil && text.firstRange(of: "AAAA") == nil)
    }

    @Test func `a file may have comments, empty lines, blanks and carriage returns`() throws {
        let text = "# users\r\n\r\na:\(Self.hash)\r\n b c : \(Self.hash)"
        let entries = try PasswordFile(Array(text.utf8)).entries
        #expect(entries.map(\.name.text) == ["a", "b c"])
        #expect(entries.map(\.hash) == [Secret(Self.hash), Secret(Self.hash)])
    }

    @Test func `an invalid line is reported by its number alone`() {
        let lines = [
            "hunter2", "b:hunter2", "b:", "b:$5$hunter2", ":" + Self.hash, "a:" + Self.hash,
        ]
        for line in lines {
            let found = problem(in: "a:\(Self.hash)\n\n\(line)\n")
            #expect(found?.line == 3 && found?.text.firstRange(of: "hunter2") == nil)
        }
    }
}
