// swift-tools-version:6.2
import PackageDescription

let package = Package(
    name: "mailer",
    dependencies: [.package(name: "wiber", path: "../..", traits: [])],
    targets: [
        .executableTarget(
            name: "mailer",
            dependencies: [.product(name: "WiberClient", package: "wiber")]
        )
    ]
)
