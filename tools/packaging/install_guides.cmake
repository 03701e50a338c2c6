# Installs the guides, and in the folder `reference` the pages of the libraries that they link to.
string(RANDOM LENGTH 12 own)  # other installations from this build may be under way
set(staged ${BINARY}/doc-${own})
file(COPY ${SOURCE}/man/guides DESTINATION ${staged} NO_SOURCE_PERMISSIONS)

set(links "")
file(GLOB guides ${staged}/guides/*.md)
foreach(guide ${guides})
  file(READ ${guide} text)
  # Man pages are installed elsewhere, and the pages for developers not at all, so links to them become text.
  string(REGEX REPLACE "\\[([^]]*)\\]\\(\\.\\./[a-z-]+\\.[1-8]\\)" "\\1" text "${text}")
  string(REGEX REPLACE "\\[([^]]*)\\]\\(\\.\\./\\.\\./((tests|tools|\\.github)/[^)#]*)[^)]*\\)" "\\1 (`\\2` in the sources)" text "${text}")
  # Without the bracket before it, which would keep CMake from splitting the list.
  string(REGEX MATCHALL "\\(\\.\\./\\.\\./[A-Za-z0-9_/-]+\\.md" found "${text}")
  list(APPEND links ${found})
  string(REPLACE "](../../" "](../reference/" text "${text}")
  file(WRITE ${guide} "${text}")
endforeach()
list(REMOVE_DUPLICATES links)

foreach(link ${links})
  string(REPLACE "(../../" "" page "${link}")
  file(READ ${SOURCE}/${page} text)
  # Links to guides stay; the colons hide them from the next line, which turns other links to files into text.
  string(REGEX REPLACE "\\]\\((\\.\\./)*man/guides/" "](:guides:" text "${text}")
  string(REGEX REPLACE "!?\\[([^]]*)\\]\\([A-Za-z0-9_-]*[./][A-Za-z0-9_./-]*(#[^)]*)?\\)" "\\1" text "${text}")
  get_filename_component(folder ${staged}/reference/${page} DIRECTORY)
  file(RELATIVE_PATH to_guides ${folder} ${staged}/guides)
  string(REPLACE "](:guides:" "](${to_guides}/" text "${text}")
  file(WRITE ${staged}/reference/${page} "${text}")
endforeach()

file(INSTALL ${staged}/ DESTINATION ${CMAKE_INSTALL_PREFIX}/${DATAROOTDIR}/doc/kvd)
file(REMOVE_RECURSE ${staged})
