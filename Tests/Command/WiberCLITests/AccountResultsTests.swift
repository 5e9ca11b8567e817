import Testing
import WiberBase
import WiberNodeClient
import WiberStandby

@Suite("The results of a step for several accounts")
struct AccountResultsTests {
    @Test func `the error has a line for each account, and names their code once`() async {
        let results = await AccountResults<Int>(for: ["a", "b"]) { (name: String) in
            throw ClientError.failed(.unknown, "Account \(name) failed.")
        }
        let error = #expect(throws: ClientError.self) { try results.check() }
        #expect(error?.description == "Account a failed.\nAccount b failed. (UNKNOWN)")
    }
}
