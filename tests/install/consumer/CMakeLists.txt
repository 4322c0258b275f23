# A user's project that asks for the first release. It finds the installed package.
cmake_minimum_required(VERSION 3.25)
project(app LANGUAGES C)
find_package(relmq 0.1 REQUIRED)
foreach(kind shared static)
  add_executable(app_${kind} app.c)
endforeach()
target_link_libraries(app_shared PRIVATE relmq::relmq)
target_link_libraries(app_static PRIVATE relmq::relmq_static)
