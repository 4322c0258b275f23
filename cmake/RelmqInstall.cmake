# Headers, libraries, programs, pkg-config file and CMake package.
include(CMakePackageConfigHelpers)
include(GNUInstallDirs)

install(TARGETS relmq_shared relmq_static EXPORT relmq-targets INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
install(TARGETS relmq_flags EXPORT relmq-targets) # named by the static library's private links
install(DIRECTORY include/relmq DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} FILES_MATCHING PATTERN *.h PATTERN *.hpp)
if(RELMQ_PROGRAMS)
  install(TARGETS ${relmq_programs})
  install(DIRECTORY monitoring rabbit-policies DESTINATION ${CMAKE_INSTALL_DATADIR}/relmq USE_SOURCE_PERMISSIONS)
  # The pages that messages name; common/base/shipped.c finds them here. A copy of relmq inside another project may
  # have left them out.
  install(DIRECTORY docs DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/relmq OPTIONAL)
  foreach(folder common/schema examples/adoption)
    install(FILES ${folder}/README.md DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/relmq/${folder} OPTIONAL)
  endforeach()
endif()

set(relmq_cmake_dir ${CMAKE_INSTALL_LIBDIR}/cmake/relmq)
install(EXPORT relmq-targets NAMESPACE relmq:: DESTINATION ${relmq_cmake_dir})
configure_package_config_file(cmake/relmq-config.cmake.in
    ${CMAKE_CURRENT_BINARY_DIR}/relmq-config.cmake INSTALL_DESTINATION ${relmq_cmake_dir})
# Like the soname: a release serves the programs of all earlier ones with its major number, also when that is 0.
write_basic_package_version_file(${CMAKE_CURRENT_BINARY_DIR}/relmq-config-version.cmake
    COMPATIBILITY SameMajorVersion)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/relmq-config.cmake
    ${CMAKE_CURRENT_BINARY_DIR}/relmq-config-version.cmake DESTINATION ${relmq_cmake_dir})

# The place of relmq.pc says nothing about the prefix if the library's folder is absolute.
set(relmq_pc_prefix "${CMAKE_INSTALL_PREFIX}")
if(RELMQ_RELOCATABLE AND NOT IS_ABSOLUTE "${CMAKE_INSTALL_LIBDIR}")
  file(RELATIVE_PATH relmq_pc_to_prefix "/${CMAKE_INSTALL_LIBDIR}/pkgconfig" "/")
  string(REGEX REPLACE "/$" "" relmq_pc_prefix "\${pcfiledir}/${relmq_pc_to_prefix}")
endif()
# APPEND drops what stands before an absolute path.
cmake_path(APPEND relmq_pc_libdir "\${prefix}" "${CMAKE_INSTALL_LIBDIR}")
cmake_path(APPEND relmq_pc_includedir "\${prefix}" "${CMAKE_INSTALL_INCLUDEDIR}")
foreach(path relmq_pc_prefix relmq_pc_libdir relmq_pc_includedir)
  string(REPLACE " " "\\ " ${path} "${${path}}")
endforeach()
configure_file(cmake/relmq.pc.in ${CMAKE_CURRENT_BINARY_DIR}/relmq.pc @ONLY)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/relmq.pc
    DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
