package dev.cairn.text;

import com.typesafe.config.ConfigException;
import com.typesafe.config.ConfigIncludeContext;
import com.typesafe.config.ConfigIncluder;
import com.typesafe.config.ConfigIncluderFile;
import com.typesafe.config.ConfigObject;
import com.typesafe.config.ConfigParseOptions;
import dev.cairn.linux.TrustedPath;
import java.io.File;
import java.io.IOException;
import java.nio.file.Path;

/// Refuses an `include` of a file that somebody else could have written, because it is obeyed like the file that names it.
///
/// @param standard the library's own includer, which does the work
record TrustedIncludes(ConfigIncluder standard) implements ConfigIncluder, ConfigIncluderFile {
    static final ConfigParseOptions OPTIONS = ConfigParseOptions.defaults().setIncluder(new TrustedIncludes(null));

    @Override
    public ConfigIncluder withFallback(ConfigIncluder fallback) {
        return standard == null ? new TrustedIncludes(fallback) : this;
    }

    @Override
    public ConfigObject include(ConfigIncludeContext context, String name) {
        return checked(standard.include(context, name), name);
    }

    @Override
    public ConfigObject includeFile(ConfigIncludeContext context, File file) {
        return checked(((ConfigIncluderFile) standard).includeFile(context, file), file.toString());
    }

    private static ConfigObject checked(ConfigObject included, String name) {
        var origin = included.origin();
        try {
            if (origin.filename() != null) {
                TrustedPath.require(Path.of(origin.filename()));
            } else if (origin.description().startsWith("merge of")) {
                throw new IOException("include \"" + name + "\" finds several files: name each with its extension");
            }
        } catch (IOException e) {
            throw new ConfigException.Generic(Reason.of(e), e);
        }
        return included;
    }
}
