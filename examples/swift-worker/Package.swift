// swift-tools-version:6.2
import PackageDescription

let package = Package(
    name: "worker",
    dependencies: [.package(name: "wiber", path: "../..", traits: [])],
    targets: [
        .executableTarget(
            name: "worker",
            dependencies: [.product(name: "WiberClient", package: "wiber")]
        )
    ]
)
