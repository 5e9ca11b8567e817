import Testing
import WiberBase

@Suite("A request that a standby's primary has lost")
struct LostRequestTests {
    @Test func `the next round follows the timeout of an outline at once`() {
        let sites = LaggingStandby()
        let harness = sites.harness
        sites.add("S")
        sites.follow()
        sites.stalled = "S"
        sites.publish("S.a")
        harness.run(for: .seconds(1))
        sites.stalled = ""
        sites.add("T")
        #expect(sites.count("T") == nil)
        // The timeout takes 10 to 13 seconds, and a pause of that length would end too late.
        let isFollowed = harness.run(within: .seconds(15)) { sites.count("T") != nil }
        #expect(isFollowed)
    }
}
