import Hummingbird
import Testing
import WiberBase
import WiberNIO

@testable import WiberHTTP

@Suite("Limits on calls in progress")
struct CallLimitTests {
    /// Starts a call for a user of each account in turn, and counts those that run at once.
    private func admitted(_ accounts: [AccountName], _ limit: CallLimit) async -> Int {
        guard let account = accounts.first else { return 0 }
        return await Party.$current.withValue(.account(account)) {
            var count = 0
            _ = await limit.respond {
                count = await admitted(Array(accounts.dropFirst()), limit) + 1
                return Response.failure(.notFound, "")
            }
            return count
        }
    }

    @Test func `an account leaves a quarter of the places`() async {
        #expect(await admitted([.system, .system, .system, .system], CallLimit(4)) == 3)
        #expect(await admitted([.system, .system, .system, .global], CallLimit(4)) == 4)
    }

    @Test func `two tenants leave a place for a third`() async throws {
        let first = Array(repeating: try #require(AccountName("a")), count: 12)
        let second = Array(repeating: try #require(AccountName("b")), count: 4)
        #expect(await admitted(first + second, CallLimit(16)) == 15)
        #expect(await admitted(first + second.dropLast() + [.system], CallLimit(16)) == 16)
    }
}
