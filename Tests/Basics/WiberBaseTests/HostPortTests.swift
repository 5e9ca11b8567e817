import Testing
import WiberBase

@Suite("Advertised addresses")
struct HostPortTests {
    @Test func `an advertised address has an optional port`() {
        let valid = [
            "a.example": "a.example:7", "a:80": "a:80", "::1": "[::1]:7", "[::1]": "[::1]:7",
            "[::1]:80": "[::1]:80",
        ]
        for (text, expected) in valid {
            #expect(HostPort(text, defaultPort: 7)?.description == expected)
        }
        for text in ["", ":80", "a:", "a:0", "a:65536", "http://a", "a\r\nb", "[", "[]", "[::1"] {
            #expect(HostPort(text, defaultPort: 7) == nil, "\(text)")
        }
    }
}
