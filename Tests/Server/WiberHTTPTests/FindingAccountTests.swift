import Testing
import WiberBase
import WiberManagementAPI

@testable import WiberHTTP

@Suite("The account in the doctor's commands")
struct FindingAccountTests {
    private let shop: AccountName = ("shop/mail" as TopicName).account

    private func entry(
        _ remedy: String,
        about topic: TopicName? = "shop/mail",
        for reader: AccountName = .global
    ) -> DoctorReport.Finding {
        Finding(severity: .notice, kind: .jobsDead, topic: topic) {
            .init(title: "", cause: "See `wiber topic info mail`.", remedy: remedy)
        }.entry(for: reader)
    }

    @Test(arguments: [
        ("`wiber topic purge mail`", "`wiber topic purge --account shop mail`"),
        ("`wiber topic rm -- -x`", "`wiber topic rm --account shop -- -x`"),
        ("`wiber restore`", "`wiber restore --account shop`"),
        ("In a`b, `wiber mqtt rm`", "In a`b, `wiber mqtt rm --account shop`"),
        ("`wiber cluster balance` or `wiber time`", "`wiber cluster balance` or `wiber time`"),
    ])
    func `a command that can select the account does so for every reader`(
        remedy: String,
        expected: String
    ) {
        for reader in [AccountName.global, shop] {
            let found: DoctorReport.Finding = entry(remedy, for: reader)
            #expect(found.remedy == expected)
            #expect(found.cause == "See `wiber topic info --account shop mail`.")
        }
    }

    @Test func `any other command cannot reach the reader's own account`() {
        let remedy = "`wiber queue purge mail`, `wiber queue rm mail` or `wiber topic promote`."
        let expected: String = """
            `wiber queue purge --account shop mail`, `wiber queue rm --account shop mail` or \
            `wiber topic promote --account shop`. The queue and topic promote commands cannot \
            select an account. Log in as a user of account shop, and run them without --account.
            """
        #expect(entry(remedy).remedy == expected)
        #expect(entry(remedy, for: shop).remedy == remedy)
    }

    @Test func `the global account is named only for a reader of another account`() {
        let remedy = "`wiber topic rm mail`"
        #expect(entry(remedy, about: "mail").remedy == remedy)
        #expect(entry(remedy, about: nil, for: shop).remedy == remedy)
        let found: DoctorReport.Finding = entry(remedy, about: "mail", for: shop)
        #expect(found.remedy == "`wiber topic rm --account '$G' mail`")
    }
}
