/* Serves the dashboard's files, which are public and contain no cluster data. */
#ifndef SHOAL_API_SERVER_DASHBOARD_H
#define SHOAL_API_SERVER_DASHBOARD_H

#include "src/api/request/request.h"

/* Responds with the file that the path names, or with the page if it names none. */
void dashboard_handle(struct api_request *request);

#endif
