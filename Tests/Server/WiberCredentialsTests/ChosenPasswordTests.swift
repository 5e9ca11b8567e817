import Testing
import WiberAuth
import WiberBase

@testable import WiberCredentials

@Suite("The hash of a chosen password")
struct ChosenPasswordTests {
    @Test(arguments: [
        "9f86d081884c7d659a2feaa0c55ad015", "9F86D081884C7D659A2FEAA0C55AD015",
        "3b241101-e2bb-4255-8caf-4136c566a962", "n4bQgYhMfWWaL-qgxVrQFQ",
        "T6DNBAMIJR6WLGRP5KQMKWWQCWR36TY3", "k#Vq9!zR&mT2@xLp^Wd7*Bn$",
    ])
    func `a long random password gets a fast, salted hash`(text: String) throws {
        let password = try #require(ChosenPassword(Secret(text)))
        let hash = try #require(password.makeHash())
        #expect(hash.revealed.starts(with: "$6$") && hash != password.makeHash())
        #expect(PasswordHash.matches(Secret(text), hash))
    }

    @Test(arguments: [
        "9f86d081884c7d659a2feaa0c55ad01", "n4bQgYhMfWWaL-qgxVrQF",
        "correct horse battery staple 1 2 3", "correct1-horse2-battery3-staple4-again",
        "CorrectHorseBatteryStapleAgain2024", "a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1",
        "P4ssW0rdP4ssW0rdP4ssW0rdP4ssW0rd", "31415926535897932384626433832795",
        "0000000000000000000000a1b2c3d4e5", "ÄäÖöÜüÉéÈèÀàÇçÑñ",
    ])
    func `short passwords, words and repetitions do not look random`(text: String) {
        #expect(ChosenPassword(Secret(text))?.looksRandom == false)
    }

    @Test func `any other password gets bcrypt`() throws {
        let hash = try #require(ChosenPassword(Secret("a password"))?.makeHash())
        #expect(HashFormat(hash) == .bcrypt)
    }
}
