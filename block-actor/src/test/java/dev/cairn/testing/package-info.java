/// The settings that the tests of all modules share, whether `./test`, Maven or an IDE runs them. `junit-platform.properties` has the rest.
package dev.cairn.testing;
