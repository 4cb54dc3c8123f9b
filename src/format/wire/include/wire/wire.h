/* Includes the codec and all messages generated from proto/. */
#ifndef SHOAL_WIRE_H
#define SHOAL_WIRE_H

#include "wire/codec.h"
#include "wire/wire_messages.h"

#endif
