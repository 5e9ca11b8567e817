import Testing
import WiberAuth
import WiberBase
import WiberManagementAPI

@testable import WiberCLI

@Suite("The pages of wiber user ls")
struct UserPagingTests {
    @Test(arguments: [0, 1, 300])
    func `removals between two pages hide no other user`(removed: Int) async {
        let names = (0..<2_500).map { "user\($0)" }
        let users = names.map { UserEntry(configured: User(name: $0, proof: .none)) }
        var missing = 0
        let listing = await UserCommand.joinPages { offset in
            var page = UserListing()
            page.users = Array(users.dropFirst(missing + offset).prefix(1_000))
            missing = removed
            return page
        }
        #expect(listing.users.map(\.name) == names)
    }
}
