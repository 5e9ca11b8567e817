/// The size of a struct, class, enum or actor, summed over its declaration and extensions.
///
/// A nested type is measured on its own, and does not count toward its parent.
struct TypeSize: Equatable {
    let target: String
    /// The qualified name, such as `Outer.Inner`.
    let name: String
    /// The lines from each keyword to its closing brace, including comments and blank lines.
    var lines = 0
    /// The stored instance properties.
    var storedProperties = 0

    /// Measures the types in `files`, whose paths have the form `Sources/FOLDER/TARGET/…`.
    ///
    /// An extension in another target counts too, if only one target declares a type of that name.
    static func all(in files: [TextFile]) -> [TypeSize] {
        let blocks = files.flatMap { file in
            let target = String(file.path.split(separator: "/")[2])
            return TypeScanner.blocks(in: file.text).map { (target: target, block: $0) }
        }
        var sizes: [String: [TypeSize]] = [:]
        for (target, block) in blocks where !["extension", "protocol"].contains(block.keyword) {
            if sizes[block.name]?.contains(where: { $0.target == target }) == true { continue }
            sizes[block.name, default: []].append(TypeSize(target: target, name: block.name))
        }
        for (target, block) in blocks {
            guard let namesakes = sizes[block.name],
                let index = namesakes.firstIndex(where: { $0.target == target })
                    ?? (namesakes.count == 1 ? 0 : nil)
            else { continue }
            sizes[block.name]?[index].lines += block.lines
            sizes[block.name]?[index].storedProperties += block.storedProperties
        }
        return sizes.values.joined().sorted { ($0.target, $0.name) < ($1.target, $1.name) }
    }
}
