import Foundation
import Testing
import WiberManagementAPI
import WiberNodeClient

@testable import WiberCLI

@Suite("The passwords of an enrollment")
struct SavedPasswordsTests {
    @Test func `only a resumed command uses a saved password, and none uses a torn one`() throws {
        let file = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)
        defer { try? FileManager.default.removeItem(at: file) }
        func enroll(_ names: String..., resumes: Bool) throws -> String {
            let users = try SavedPasswords.with(file.path) { saved in
                try saved.assign(to: names.map { UserCreation(name: $0) }, resumes: resumes)
            }
            #expect(users.allSatisfy { $0.passwordHash != nil })
            return try String(contentsOf: file, encoding: .utf8)
        }
        let first = try enroll("a", resumes: false)
        #expect(throws: ClientError.self) { try enroll("b", "a", resumes: false) }
        let second = try enroll("a", "b", resumes: true)
        #expect(second.hasPrefix(first) && second.count == 2 * first.count)
        try Data(second.utf8.dropLast(2)).write(to: file)
        #expect(throws: ClientError.self) { try enroll("b", resumes: true) }
    }
}
