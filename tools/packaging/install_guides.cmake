# Installs the guides, and in the folder `reference` the pages of the libraries that they link to.
file(LOCK ${BINARY} DIRECTORY)  # other installations write the same files there
# Nothing is deleted there, because the tests of the manual install from an overlay of it at the same time. So `current` selects the
# files that this run has written.
set(staged ${BINARY}/doc)
set(current "")

set(links "")
file(GLOB guides RELATIVE ${SOURCE}/man ${SOURCE}/man/guides/*.md)
foreach(guide ${guides})
  file(READ ${SOURCE}/man/${guide} text)
  # Man pages are installed elsewhere, and the pages for developers not at all, so links to them become text.
  string(REGEX REPLACE "\\[([^]]*)\\]\\(\\.\\./[a-z-]+\\.[1-8]\\)" "\\1" text "${text}")
  string(REGEX REPLACE "\\[([^]]*)\\]\\(\\.\\./\\.\\./((tests|tools|\\.github)/[^)#]*)[^)]*\\)" "\\1 (`\\2` in the sources)" text "${text}")
  # Without the bracket before it, which would keep CMake from splitting the list.
  string(REGEX MATCHALL "\\(\\.\\./\\.\\./[A-Za-z0-9_/-]+\\.md" found "${text}")
  list(APPEND links ${found})
  string(REPLACE "](../../" "](../reference/" text "${text}")
  file(WRITE ${staged}/${guide} "${text}")
  list(APPEND current PATTERN ${guide})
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
  list(APPEND current PATTERN reference/${page})
endforeach()

file(INSTALL ${staged}/ DESTINATION ${CMAKE_INSTALL_PREFIX}/${DATAROOTDIR}/doc/kvd FILES_MATCHING ${current})
file(INSTALL ${SOURCE}/man/guides DESTINATION ${CMAKE_INSTALL_PREFIX}/${DATAROOTDIR}/doc/kvd PATTERN *.md EXCLUDE)
file(LOCK ${BINARY} DIRECTORY RELEASE)
