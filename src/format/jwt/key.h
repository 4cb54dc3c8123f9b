/* Signature verification, for use within the JWT module. */
#ifndef SHOAL_JWT_KEY_H
#define SHOAL_JWT_KEY_H

#include "jwt/jwt.h"

bool jwt_key_verify(const struct jwt_key *key, struct bytes data, struct bytes signature);

#endif
