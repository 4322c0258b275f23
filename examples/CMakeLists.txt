# Complete small applications. They use the public headers only.
add_subdirectory(shop)
add_subdirectory(plugin)
add_subdirectory(inbox)
add_subdirectory(steps)
add_subdirectory(dlx)
add_subdirectory(embedded)
