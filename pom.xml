<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <groupId>dev.cairn</groupId>
  <artifactId>cairn-parent</artifactId>
  <version>0.10.0</version>
  <packaging>pom</packaging>
  <name>Cairn</name>
  <description>A clustered archival POSIX file system in Java.</description>

  <!-- In the map's order: each module knows only those above it (held by ModuleMapTest in it-tests). -->
  <modules>
    <module>proto</module>
    <module>block-actor</module>
    <module>allocator-actor</module>
    <module>replication</module>
    <module>transaction-actor</module>
    <module>filesystem</module>
    <module>fuse-bridge</module>
    <module>quorum-actor</module>
    <module>tier</module>
    <module>trees</module>
    <module>gateway</module>
    <module>maintenance</module>
    <module>node</module>
    <module>it-tests</module>
  </modules>

  <properties>
    <maven.compiler.release>25</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <!-- A fixed time stamp in archives: the same source gives the same bytes. -->
    <project.build.outputTimestamp>2026-11-22T00:00:00Z</project.build.outputTimestamp>
    <!-- Only the node is shipped, so only it has an SBOM. -->
    <cyclonedx.skip>true</cyclonedx.skip>
    <excludedGroups>slow</excludedGroups>

    <scala.binary>2.13</scala.binary>
    <pekko.version>1.7.0</pekko.version>
    <ratis.version>3.3.1</ratis.version>
    <protobuf.version>4.37.1</protobuf.version>
    <netty.version>4.2.22.Final</netty.version>
    <!-- The one that Netty is compiled against. -->
    <tcnative.version>2.0.86.Final</tcnative.version>
    <micrometer.version>1.18.1</micrometer.version>
    <!-- The one that Pekko is compiled against. 2.x needs jdk.internal.misc exported, or Artery ends at its start. -->
    <agrona.version>1.22.0</agrona.version>
    <lz4.version>1.17.1</lz4.version>
    <picocli.version>4.7.7</picocli.version>
    <!-- Of protobuf-java-util, which names one that is too old for the tests' S3 server. -->
    <gson.version>2.15.0</gson.version>
    <awssdk.version>2.61.10</awssdk.version>
    <tink.version>1.24.0</tink.version>
    <zstd.version>1.6.0-3</zstd.version>
    <h2.version>2.6.260</h2.version>
    <jspecify.version>1.0.1</jspecify.version>
    <slf4j.version>2.0.20</slf4j.version>
    <logback.version>1.6.10</logback.version>
    <!-- jqwik is an engine for the platform of JUnit 5. From 1.10 on it prints unrelated text into the tests' output. -->
    <junit.version>5.14.5</junit.version>
    <jqwik.version>1.9.3</jqwik.version>
    <assertj.version>3.27.7</assertj.version>
    <awaitility.version>4.4.1</awaitility.version>
    <archunit.version>1.5.1</archunit.version>
    <s3proxy.version>4.4.0</s3proxy.version>
    <jacoco.version>0.8.16</jacoco.version>
    <jmh.version>1.37</jmh.version>

    <!-- What every JVM of Cairn is started with; the manifest of the node JAR grants native access by itself. -->
    <cairn.jvm.args>--enable-native-access=ALL-UNNAMED --sun-misc-unsafe-memory-access=allow --add-exports=java.base/jdk.internal.misc=ALL-UNNAMED</cairn.jvm.args>
    <cairn.test.jvm.args>"@${project.basedir}/../it-tests/quick-jvm-options"</cairn.test.jvm.args>
    <maven.test.redirectTestOutputToFile>true</maven.test.redirectTestOutputToFile>
  </properties>

  <dependencyManagement>
    <dependencies>
      <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-bom_${scala.binary}</artifactId><version>${pekko.version}</version><type>pom</type><scope>import</scope></dependency>
      <dependency><groupId>org.junit</groupId><artifactId>junit-bom</artifactId><version>${junit.version}</version><type>pom</type><scope>import</scope></dependency>
      <dependency><groupId>dev.cairn</groupId><artifactId>proto</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.cairn</groupId><artifactId>block-actor</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.cairn</groupId><artifactId>allocator-actor</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.cairn</groupId><artifactId>replication</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.cairn</groupId><artifactId>transaction-actor</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.cairn</groupId><artifactId>filesystem</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.cairn</groupId><artifactId>fuse-bridge</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.cairn</groupId><artifactId>quorum-actor</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.cairn</groupId><artifactId>tier</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.cairn</groupId><artifactId>trees</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.cairn</groupId><artifactId>gateway</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.cairn</groupId><artifactId>maintenance</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.cairn</groupId><artifactId>node</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>com.google.protobuf</groupId><artifactId>protobuf-java</artifactId><version>${protobuf.version}</version></dependency>
      <dependency><groupId>com.google.protobuf</groupId><artifactId>protobuf-java-util</artifactId><version>${protobuf.version}</version></dependency>
      <dependency><groupId>com.google.code.gson</groupId><artifactId>gson</artifactId><version>${gson.version}</version></dependency>
      <dependency><groupId>org.apache.ratis</groupId><artifactId>ratis-server</artifactId><version>${ratis.version}</version></dependency>
      <dependency><groupId>org.apache.ratis</groupId><artifactId>ratis-grpc</artifactId><version>${ratis.version}</version></dependency>
      <!-- This module only adapts the metrics, so it need not have the same patch version. -->
      <dependency><groupId>org.apache.ratis</groupId><artifactId>ratis-metrics-default</artifactId><version>3.3.0</version></dependency>
      <dependency><groupId>io.netty</groupId><artifactId>netty-handler</artifactId><version>${netty.version}</version></dependency>
      <dependency><groupId>io.micrometer</groupId><artifactId>micrometer-core</artifactId><version>${micrometer.version}</version></dependency>
      <dependency><groupId>io.micrometer</groupId><artifactId>micrometer-registry-prometheus</artifactId><version>${micrometer.version}</version></dependency>
      <dependency><groupId>software.amazon.awssdk</groupId><artifactId>bom</artifactId><version>${awssdk.version}</version><type>pom</type><scope>import</scope></dependency>
      <dependency><groupId>com.h2database</groupId><artifactId>h2-mvstore</artifactId><version>${h2.version}</version></dependency>
      <dependency><groupId>com.google.crypto.tink</groupId><artifactId>tink</artifactId><version>${tink.version}</version></dependency>
      <dependency><groupId>com.github.luben</groupId><artifactId>zstd-jni</artifactId><version>${zstd.version}</version></dependency>
      <dependency><groupId>org.agrona</groupId><artifactId>agrona</artifactId><version>${agrona.version}</version></dependency>
      <dependency><groupId>at.yawk.lz4</groupId><artifactId>lz4-java</artifactId><version>${lz4.version}</version></dependency>
      <dependency><groupId>info.picocli</groupId><artifactId>picocli</artifactId><version>${picocli.version}</version></dependency>
      <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-api</artifactId><version>${slf4j.version}</version></dependency>
      <dependency><groupId>ch.qos.logback</groupId><artifactId>logback-classic</artifactId><version>${logback.version}</version></dependency>
      <dependency><groupId>net.jqwik</groupId><artifactId>jqwik</artifactId><version>${jqwik.version}</version></dependency>
      <dependency><groupId>org.assertj</groupId><artifactId>assertj-core</artifactId><version>${assertj.version}</version></dependency>
      <dependency><groupId>org.awaitility</groupId><artifactId>awaitility</artifactId><version>${awaitility.version}</version></dependency>
      <dependency><groupId>com.tngtech.archunit</groupId><artifactId>archunit-junit5</artifactId><version>${archunit.version}</version></dependency>
      <dependency>
        <groupId>org.gaul</groupId><artifactId>s3proxy</artifactId><version>${s3proxy.version}</version>
        <!-- What it needs to have other clouds behind it, instead of a directory. -->
        <exclusions>
          <exclusion><groupId>com.azure</groupId><artifactId>*</artifactId></exclusion>
          <exclusion><groupId>com.google.cloud</groupId><artifactId>*</artifactId></exclusion>
          <exclusion><groupId>io.grpc</groupId><artifactId>*</artifactId></exclusion>
          <exclusion><groupId>org.apache.sshd</groupId><artifactId>*</artifactId></exclusion>
          <exclusion><groupId>software.amazon.awssdk</groupId><artifactId>*</artifactId></exclusion>
          <exclusion><groupId>io.opentelemetry</groupId><artifactId>*</artifactId></exclusion>
          <exclusion><groupId>com.github.openstack4j.core</groupId><artifactId>*</artifactId></exclusion>
          <exclusion><groupId>com.github.openstack4j.core.connectors</groupId><artifactId>*</artifactId></exclusion>
        </exclusions>
      </dependency>
      <dependency><groupId>org.openjdk.jmh</groupId><artifactId>jmh-core</artifactId><version>${jmh.version}</version></dependency>
      <dependency><groupId>org.openjdk.jmh</groupId><artifactId>jmh-generator-annprocess</artifactId><version>${jmh.version}</version></dependency>
    </dependencies>
  </dependencyManagement>

  <dependencies>
    <dependency><groupId>org.jspecify</groupId><artifactId>jspecify</artifactId><version>${jspecify.version}</version></dependency>
    <dependency><groupId>org.junit.jupiter</groupId><artifactId>junit-jupiter</artifactId><scope>test</scope></dependency>
    <dependency><groupId>org.junit.platform</groupId><artifactId>junit-platform-launcher</artifactId><scope>test</scope></dependency>
    <dependency><groupId>net.jqwik</groupId><artifactId>jqwik</artifactId><scope>test</scope></dependency>
    <dependency><groupId>org.assertj</groupId><artifactId>assertj-core</artifactId><scope>test</scope></dependency>
    <dependency><groupId>org.awaitility</groupId><artifactId>awaitility</artifactId><scope>test</scope></dependency>
  </dependencies>

  <build>
    <pluginManagement>
      <plugins>
        <plugin><artifactId>maven-clean-plugin</artifactId><version>3.5.0</version></plugin>
        <plugin><artifactId>maven-resources-plugin</artifactId><version>3.5.0</version></plugin>
        <plugin>
          <artifactId>maven-compiler-plugin</artifactId><version>3.16.0</version>
          <configuration>
            <parameters>true</parameters>
            <compilerArgs><arg>-Xlint:all,-processing,-serial,-restricted,-this-escape,-classfile,-preview</arg></compilerArgs>
          </configuration>
        </plugin>
        <!-- For IDEs and a plain "mvn test". ./test starts the tests itself, several JVMs at a time. -->
        <plugin>
          <artifactId>maven-surefire-plugin</artifactId><version>3.7.0</version>
          <configuration>
            <argLine>${cairn.jvm.args} -Xmx3g ${cairn.test.jvm.args}</argLine>
            <includes><include>**/*Test.java</include></includes>
            <!-- No test may ask a cloud's metadata service for credentials. -->
            <environmentVariables><AWS_EC2_METADATA_DISABLED>true</AWS_EC2_METADATA_DISABLED></environmentVariables>
          </configuration>
        </plugin>
        <plugin>
          <artifactId>maven-jar-plugin</artifactId><version>3.5.1</version>
          <!-- The node's JAR is made of these, and the tests need it. -->
          <executions><execution><id>default-jar</id><phase>process-classes</phase></execution></executions>
          <!-- None of them is shipped, so compressing them would only cost time. -->
          <configuration><archive><compress>false</compress></archive></configuration>
        </plugin>
        <plugin><artifactId>maven-dependency-plugin</artifactId><version>3.11.0</version></plugin>
        <!-- deploy/package calls it for the SBOM. -->
        <plugin>
          <groupId>org.cyclonedx</groupId><artifactId>cyclonedx-maven-plugin</artifactId><version>2.9.3</version>
          <configuration><projectType>application</projectType><outputFormat>json</outputFormat><includeProvidedScope>false</includeProvidedScope></configuration>
        </plugin>
        <plugin><artifactId>maven-install-plugin</artifactId><version>3.2.0</version></plugin>
        <plugin><artifactId>maven-shade-plugin</artifactId><version>3.6.2</version></plugin>
        <plugin><groupId>org.codehaus.mojo</groupId><artifactId>exec-maven-plugin</artifactId><version>3.8.1</version></plugin>
        <plugin>
          <groupId>io.github.ascopes</groupId><artifactId>protobuf-maven-plugin</artifactId><version>5.1.14</version>
          <configuration><protoc>${protobuf.version}</protoc></configuration>
        </plugin>
      </plugins>
    </pluginManagement>
    <plugins>
      <plugin>
        <artifactId>maven-enforcer-plugin</artifactId><version>3.8.0</version>
        <inherited>false</inherited>
        <executions>
          <execution>
            <goals><goal>enforce</goal></goals>
            <configuration>
              <rules>
                <requireMavenVersion><version>[3.10,)</version><message>Cairn needs Maven 3.10 or later: run ./mvnw, which fetches it.</message></requireMavenVersion>
              </rules>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <!-- Maven may run on an older JDK; the code is compiled and tested by an installed JDK 25, found by itself. -->
      <plugin>
        <artifactId>maven-toolchains-plugin</artifactId><version>3.3.0</version>
        <executions>
          <execution>
            <!-- Maven prints the id in the line that says what failed, so it says what to do. -->
            <id>Cairn needs a JDK 25 or newer: ./cairn java-home says how to install one</id>
            <goals><goal>select-jdk-toolchain</goal></goals>
            <configuration><version>[25,)</version></configuration>
          </execution>
        </executions>
      </plugin>
      <!-- Writes down the class paths that ./test and lint/run need. -->
      <plugin>
        <artifactId>maven-dependency-plugin</artifactId>
        <executions>
          <execution>
            <phase>prepare-package</phase>
            <goals><goal>build-classpath</goal></goals>
            <configuration><outputFile>${project.build.directory}/test.classpath</outputFile></configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>

  <profiles>
    <profile>
      <!-- Adds the slow tests. They leave threads behind, so each class gets its own JVM. -->
      <id>slow</id>
      <properties><excludedGroups/><reuseForks>false</reuseForks></properties>
    </profile>
    <profile>
      <!-- A test that is named runs whether it is slow or not, in whichever module it is. -->
      <id>named-tests</id>
      <activation><property><name>test</name></property></activation>
      <properties><excludedGroups/><surefire.failIfNoSpecifiedTests>false</surefire.failIfNoSpecifiedTests></properties>
    </profile>
    <profile>
      <!-- The long forms take hours, which repays the optimising compiler. -->
      <id>long-forms</id>
      <activation><property><name>cairn.long</name></property></activation>
      <properties><cairn.test.jvm.args>-Djunit.jupiter.execution.timeout.default=12h</cairn.test.jvm.args></properties>
    </profile>
    <profile>
      <!-- Fetches the tools for the coverage report of ./test. -->
      <id>coverage</id>
      <build>
        <plugins>
          <plugin>
            <artifactId>maven-dependency-plugin</artifactId>
            <configuration>
              <artifactItems>
                <artifactItem><groupId>org.jacoco</groupId><artifactId>org.jacoco.agent</artifactId><version>${jacoco.version}</version><classifier>runtime</classifier></artifactItem>
                <artifactItem><groupId>org.jacoco</groupId><artifactId>org.jacoco.cli</artifactId><version>${jacoco.version}</version><classifier>nodeps</classifier></artifactItem>
              </artifactItems>
              <outputDirectory>${project.build.directory}/coverage</outputDirectory>
              <stripVersion>true</stripVersion>
            </configuration>
          </plugin>
        </plugins>
      </build>
    </profile>
  </profiles>
</project>
