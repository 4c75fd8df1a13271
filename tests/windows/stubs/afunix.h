/* Wine's headers lack this one. */
#pragma once

struct sockaddr_un {
    unsigned short sun_family;
    char sun_path[108];
};
