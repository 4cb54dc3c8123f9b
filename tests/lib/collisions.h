/* Names that an attacker could have computed, for tests of code that must not trust base/hash.h.
 * Each took a few seconds to find. tests/unit/base/test_secure_hash.c verifies them. */
#ifndef SHOAL_TESTS_COLLISIONS_H
#define SHOAL_TESTS_COLLISIONS_H

/* A valid name of a namespace whose `hash64_string(name, 0)` is that of "shop". */
#define COLLIDING_SHOP "mkjinjxxxxxxxxxxxogdikixxxxxxxxxxxmiljfexxxxxxxxxxfaefmlxxxxxxx"

/* Step files with this digest in the namespace "default" have the key of the image below. */
#define COLLIDING_FILES_DIGEST "dfhebixxxpfonfaxxxxxxxxxxxxxxxxxxnblncaxxxxxxxxxxxjchfeexxxxxxxx"
#define COLLIDING_FILES_IMAGE  "docker.io/library/web:1"

#endif
