# What a build can ask for. A host, which is a project that embeds relmq, gets only the library unless it asks for more.
option(RELMQ_PROGRAMS "Build the four programs, which need libcurl and libmicrohttpd" ${PROJECT_IS_TOP_LEVEL})
option(RELMQ_INSTALL "Add relmq's files to the installation" ${PROJECT_IS_TOP_LEVEL})

set(relmq_whole OFF)
if(PROJECT_IS_TOP_LEVEL AND RELMQ_PROGRAMS)
  set(relmq_whole ON)
endif()
option(RELMQ_TESTS "Build the tests, which need Criterion" ${relmq_whole})
option(RELMQ_BUILD_EXAMPLES "Build the examples" ${relmq_whole})
option(RELMQ_BUILD_BENCH "Build the benchmarks" ${relmq_whole})

option(RELMQ_MAN_PAGES "Make and install the man pages" ON)
option(RELMQ_RELOCATABLE "relmq.pc finds the prefix from its own place, so the installation can be moved" ON)
set(RELMQ_MYSQL "auto" CACHE STRING "Client library: auto, libmariadb or mysqlclient")
set_property(CACHE RELMQ_MYSQL PROPERTY STRINGS auto libmariadb mysqlclient)

option(RELMQ_WERROR "Treat warnings as errors" OFF)
option(RELMQ_FAIL_POINTS "Compile the named fail points in (test builds only)" OFF)
option(RELMQ_FUZZ "Link the fuzz targets with libFuzzer (clang only)" OFF)
set(RELMQ_SANITIZE "" CACHE STRING "Sanitizers, e.g. address,undefined or thread")
option(RELMQ_COVERAGE "Count the lines and branches that the library and the programs run (clang only)" OFF)
option(RELMQ_VALGRIND "The tests are the unit tests, under valgrind" OFF)

# From here on, BUILD_TESTING says whether this build holds the targets of tests/. A host keeps its own value.
if(PROJECT_IS_TOP_LEVEL AND RELMQ_TESTS)
  include(CTest)
else()
  set(BUILD_TESTING OFF)
endif()
if(BUILD_TESTING AND NOT RELMQ_PROGRAMS)
  message(FATAL_ERROR "relmq's tests run its programs: set RELMQ_PROGRAMS=ON or RELMQ_TESTS=OFF")
endif()
