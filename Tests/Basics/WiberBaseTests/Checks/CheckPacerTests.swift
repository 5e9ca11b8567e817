import Testing
import WiberBase

@Suite struct CheckPacerTests {
    @Test(arguments: [(0, 1_000), (16, 1_000), (17, 500), (1_600, 10), (16_001, 0)])
    func `a larger state is checked less often`(size: Int, expected: Int) {
        var pacer = CheckPacer()
        var checks = 0
        for _ in 0..<1_000 where pacer.isDue(size: size) { checks += 1 }
        #expect(checks == expected)
    }
}
