/* Features that stay off until every node implements them. Each is a macro CORE_FEATURE_NAME, whose
 * value is the schema version that introduced the feature; pass it to `core_all_support`. Version
 * 0.2.0 has schema 12. */
#ifndef SHOAL_FEATURES_H
#define SHOAL_FEATURES_H

#include "shoal/core.h"

#endif
