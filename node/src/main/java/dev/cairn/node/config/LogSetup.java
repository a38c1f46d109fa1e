package dev.cairn.node.config;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.PatternLayout;
import ch.qos.logback.classic.spi.Configurator;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.classic.spi.ThrowableProxyUtil;
import ch.qos.logback.core.ConsoleAppender;
import ch.qos.logback.core.encoder.LayoutWrappingEncoder;
import ch.qos.logback.core.spi.ContextAwareBase;
import dev.cairn.text.Printable;
import org.slf4j.LoggerFactory;

/// One readable line for each event, on standard error. The libraries below us speak only when something is wrong; Cairn
/// itself says the few things that an operator wants to find afterwards. Found by logback through META-INF/services: in
/// code because an XML file costs a tenth of a second at every start.
public final class LogSetup extends ContextAwareBase implements Configurator {
    private static final String LINE = "%d{yyyy-MM-dd HH:mm:ss.SSS} %-5level %logger{0} %msg%nopex";

    /// Messages have file names, which must not be able to forge a line. So only an event begins at the left margin.
    private static final class PrintableLayout extends PatternLayout {
        @Override
        public String doLayout(ILoggingEvent event) {
            var text = new StringBuilder(Printable.of(super.doLayout(event))).append('\n');
            if (event.getThrowableProxy() != null)
                ThrowableProxyUtil.asString(event.getThrowableProxy()).lines()
                        .forEach(line -> text.append("    ").append(Printable.of(line.replace("\t", "    "))).append('\n'));
            return text.toString();
        }
    }

    @Override
    public ExecutionStatus configure(LoggerContext context) {
        if (System.getProperty("logback.configurationFile") != null) return ExecutionStatus.INVOKE_NEXT_IF_ANY;
        var layout = new PrintableLayout();
        layout.setContext(context);
        layout.setPattern(LINE);
        layout.start();
        var encoder = new LayoutWrappingEncoder<ILoggingEvent>();
        encoder.setContext(context);
        encoder.setLayout(layout);
        encoder.start();
        var console = new ConsoleAppender<ILoggingEvent>();
        console.setContext(context);
        console.setName("stderr");
        console.setTarget("System.err");
        console.setEncoder(encoder);
        console.addFilter(new DiskWarningFilter());
        console.start();
        var root = context.getLogger(org.slf4j.Logger.ROOT_LOGGER_NAME);
        root.setLevel(Level.WARN);
        root.addAppender(console);
        // Ratis warns about every ordinary election and about its own pauses; Pekko about settings it finds unusual, and
        // for as long as a slot is missing about each attempt to reach it.
        for (var chatty : new String[] {"org.apache.ratis", "org.apache.pekko.cluster", "org.apache.pekko.remote", "org.apache.pekko.stream"})
            context.getLogger(chatty).setLevel(Level.ERROR);
        // Netty wants a hardware address only for the ids of its channels, and a container may have none.
        context.getLogger("io.netty.util.internal.MacAddressUtil").setLevel(Level.ERROR);
        // Each failure with its stack, at every attempt to start the server; ServerEntity says it once.
        context.getLogger("dev.cairn.quorum.supervision").setLevel(Level.OFF);
        return ExecutionStatus.DO_NOT_INVOKE_NEXT_IF_ANY;
    }

    /// Of Cairn's own messages.
    public static void level(NodeConfig.LogLevel level) {
        if (LoggerFactory.getILoggerFactory() instanceof LoggerContext context)
            context.getLogger("dev.cairn").setLevel(Level.toLevel(level.name()));
    }
}
