import Foundation
import Testing

extension EndToEnd {
    @Suite("The Helm chart's manifests")
    struct HelmChartTests {
        @Test func `valid values render a valid configuration, and invalid ones are refused`()
            throws
        {
            try ChartScript.run("manifests")
        }
    }
}
