import ArgumentParser
import Foundation
import WiberServer

extension ClusterCommand {
    struct Balance: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Spread topic leaders evenly over the nodes.",
            discussion: """
                After failures and restarts, some nodes lead more topics than others. The cluster \
                does not rebalance by itself. Each leader change pauses its topic for a few \
                milliseconds, like `wiber cluster transfer`. No data is moved.

                Examples:
                  wiber cluster balance
                """
        )
        @OptionGroup var client: ClientOptions

        func run() throws {
            try client.post("/api/cluster/balance", [:]) { _ in "The leaders are spread evenly." }
        }
    }
}
