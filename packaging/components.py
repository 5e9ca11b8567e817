"""The licenses that a person has reviewed. packaging/dependencies fails on anything that is not here."""

from collections import namedtuple

# SPDX has no identifier for it, so the document defines this one.
PUBLIC_DOMAIN = "LicenseRef-public-domain"

# By Debian source package.
DEBIAN = {
    "busybox": "GPL-2.0-only",
    "ca-certificates": "MPL-2.0",
    "dygraphs": "MIT",
    "gcc": "GPL-3.0-or-later WITH GCC-exception-3.1",
    "glibc": "LGPL-2.1-or-later",
    "libsodium": "ISC",
    "libxcrypt": "LGPL-2.1-or-later",
    "libzstd": "BSD-3-Clause",
    "node-react": "MIT",
    "tzdata": PUBLIC_DOMAIN,
    "zlib": "Zlib",
}

# Phrases that identify the license file of a Swift package. The first match applies.
PHRASES = [
    ("Runtime Library Exception", "Apache-2.0 WITH Swift-exception"),
    ("Apache License", "Apache-2.0"),
    ("Permission is hereby granted, free of charge", "MIT"),
]

# Code of other projects that a Swift package or the toolchain contains.
#
# path: the module, or the file, with the code.
# text: a file in packaging/licenses or a system file, or a file below `path` and a pattern for the notice.
# version: a file below `path`, and a pattern whose matches form the version.
Copy = namedtuple("Copy", "name license path text version", defaults=[None])
APACHE, COMMENT = "/usr/share/common-licenses/Apache-2.0", r"/\*.*?\*/"
MIT_NOTICE = r"// Copyright .*?DEALINGS IN THE\s+(?:// )?SOFTWARE\."
REVISION = ("hash.txt", r"revision (\w+)")
COPIES = [
    Copy("BoringSSL", "Apache-2.0", "swift-nio-ssl/Sources/CNIOBoringSSL", APACHE, REVISION),
    Copy("BoringSSL", "Apache-2.0", "swift-crypto/Sources/CCryptoBoringSSL", APACHE, REVISION),
    Copy("XKCP", "CC0-1.0", "swift-crypto/Sources/CXKCP", ("FIPS202-opt64/KeccakHash.c", COMMENT),
         ("vendored-sources.txt", r"-g(\w+)\)")),
    Copy("brg_endian", "Brian-Gladman-3-Clause", "swift-crypto/Sources/CXKCP",
         ("FIPS202-opt64/brg_endian.h", COMMENT)),
    Copy("llhttp", "MIT", "swift-nio/Sources/CNIOLLHTTP", ("LICENSE", ".*"),
         ("include/*llhttp.h", r"define LLHTTP_VERSION_\w+ (\d+)")),
    Copy("KAME-sha1", "BSD-3-Clause", "swift-nio/Sources/CNIOSHA1", ("c_nio_sha1.c", r"/\*-.*?\*/")),
    Copy("uSHET", "MIT", "swift-nio/Sources/CNIOAtomics", "uSHET.txt"),
    Copy("zlib", "Zlib", "swift-nio-extras/Sources/CNIOExtrasZlib", ("include/*zlib.h", COMMENT),
         ("include/*zlib.h", r'define \w*ZLIB_VERSION "(.*?)"')),
    Copy("nghttp2", "MIT", "swift-nio-http2/Sources/NIOHPACK", ("HuffmanTables.swift", MIT_NOTICE)),
    Copy("musl", "MIT", "swift-certificates/Sources/X509",
         ("X509BaseTypes/TimeCalculations.swift", MIT_NOTICE)),
    Copy("libyaml", "MIT", "Yams/Sources/CYaml", "libyaml.txt"),
]  # fmt: skip
# Their paths are in the toolchain's lib/swift_static.
COPIES_IN_TOOLCHAIN = [
    Copy(
        "ICU", "Unicode-3.0", "_foundation_unicode", "Unicode-3.0.txt", ("uvernum.h", r'define U_ICU_VERSION "(.*?)"')
    ),
    Copy("libuuid", "BSD-3-Clause", "_FoundationCShims", ("uuid.h", COMMENT)),
]
