using System.Formats.Tar;
using System.Reflection;
using System.Text;
using Trireme.Api;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Api.Volumes;
using Trireme.Component.Files;
using Trireme.Primitives;
using static Trireme.Fuzz.Engine.Target;

namespace Trireme.Fuzz.Targets;

/// <summary>What tenants and nodes write for the control plane to read: annotations, messages and archives.</summary>
internal static class Records
{
    private static readonly string[] s_hookFields = ["command", "timeout", "container", "on-error"];

    private static readonly Lazy<string[]> s_names = new(() =>
        [
            .. typeof(OutageReport)
                .Assembly.GetExportedTypes()
                .SelectMany(type => type.GetFields(BindingFlags.Public | BindingFlags.Static))
                .Select(field => field.IsLiteral ? field.GetRawConstantValue() : null)
                .OfType<string>()
                .Where(name => name.Contains('/', StringComparison.Ordinal))
                .Concat(s_hookFields.Select(field => $"pre.hook.backup.velero.io/{field}"))
                .Distinct(),
        ]
    );

    // Found by their signature, so that a new reader is fuzzed without a line here.
    private static readonly Lazy<ILookup<Type, MethodInfo>> s_readers = new(() =>
        typeof(OutageReport)
            .Assembly.GetExportedTypes()
            .SelectMany(type => type.GetMethods(BindingFlags.Public | BindingFlags.Static))
            .Where(method => !method.ContainsGenericParameters && method.GetParameters().Length == 1)
            .ToLookup(method => method.GetParameters()[0].ParameterType)
    );

    /// <summary>The input is the value of every known annotation.</summary>
    public static void Annotations(byte[] input)
    {
        var text = Encoding.UTF8.GetString(input);
        var metadata = new ObjectMeta { Name = "a", Annotations = s_names.Value.ToDictionary(name => name, _ => text) };
        var pod = new Pod
        {
            Metadata = metadata,
            Spec = new(),
            Status = new(),
        };
        object[] objects =
        [
            metadata,
            pod,
            new Node
            {
                Metadata = metadata,
                Spec = new(),
                Status = new(),
            },
            new Service { Metadata = metadata, Spec = new() },
            new PersistentVolume { Metadata = metadata, Spec = new() },
            new PersistentVolumeClaim { Metadata = metadata, Spec = new() },
            new IngressClass { Metadata = metadata, Spec = new() },
            new Deployment
            {
                Metadata = metadata,
                Spec = new()
                {
                    Template = new() { Metadata = metadata, Spec = new() },
                },
            },
            new ConfigMap
            {
                Metadata = metadata,
                Data = new() { [OutageReport.Key] = text },
            },
        ];
        foreach (var subject in objects)
        {
            foreach (var reader in s_readers.Value[subject.GetType()])
            {
                Accepts(() => reader.Invoke(null, BindingFlags.DoNotWrapExceptions, null, [subject], null));
            }
        }

        Accepts(() => BackupHook.Of(pod, BackupHook.Pre));
    }

    public static void Messages(byte[] input)
    {
        var text = Encoding.UTF8.GetString(input);
        Demand(SecretPatterns.Truncate(text, 40).Length <= 40, "shortened text fits");
        var redacted = SecretPatterns.Redact($"password=planted {SecretPatterns.RedactKeys(text)}");
        Demand(
            redacted.StartsWith($"password={SecretPatterns.Mask}", StringComparison.Ordinal),
            "a password is masked"
        );
        _ = (SecretPatterns.RedactStrictly(text), VolumeFilling.ClaimOf(text));
        Accepts(() => EnvironmentFile.Parse(text, "input"));
    }

    public static void Archive(byte[] input)
    {
        var archive = WithChecksums(input);
        Demand(IsSafe(archive, int.MaxValue) == IsSafe(archive, 100), "the verdict does not depend on the reads");
    }

    /// <summary>A seed is the extended header's records as <c>KEY=VALUE</c>, separated by blanks.</summary>
    public static byte[] ArchiveOf(byte[] seed)
    {
        var records = Encoding.UTF8.GetString(seed).Split(' ').Select(pair => pair.Split('='));
        using var archive = new MemoryStream();
        using (var writer = new TarWriter(archive, leaveOpen: true))
        {
            var attributes = records.ToDictionary(pair => pair[0], pair => pair[1]);
            var data = new MemoryStream("1\n0\n2\n"u8.ToArray());
            writer.WriteEntry(new PaxTarEntry(TarEntryType.RegularFile, "./f", attributes) { DataStream = data });
            writer.WriteEntry(new UstarTarEntry(TarEntryType.HardLink, "./h") { LinkName = "./f" });
            writer.WriteEntry(new UstarTarEntry(TarEntryType.SymbolicLink, "./s") { LinkName = "/etc" });
            writer.WriteEntry(new UstarTarEntry(TarEntryType.Directory, "./d/"));
        }

        // With the two blocks that end it, the corpus would refuse it as too long.
        return archive.ToArray()[..^1024];
    }

    // Otherwise nearly every change of a header would end at its checksum.
    private static byte[] WithChecksums(byte[] input)
    {
        var archive = input.ToArray();
        for (var start = 0; start + 512 <= archive.Length; start += 512)
        {
            if (archive.AsSpan(start + 257).StartsWith("ustar"u8))
            {
                archive.AsSpan(start + 148, 8).Fill((byte)' ');
                var sum = archive.Skip(start).Take(512).Sum(value => value);
                Encoding.ASCII.GetBytes(Convert.ToString(sum, 8).PadLeft(6, '0') + '\0').CopyTo(archive, start + 148);
            }
        }

        return archive;
    }

    private static bool IsSafe(byte[] archive, int readSize)
    {
        var check = new TarCheck();
        return Accepts(() =>
        {
            for (var start = 0L; start < archive.Length; start += readSize)
            {
                check.Inspect(archive.AsSpan((int)start, (int)Math.Min(readSize, archive.Length - start)));
            }

            return check;
        });
    }

    private static bool Accepts(Func<object?> read)
    {
        try
        {
            // Readers that return a sequence do their work when it is enumerated.
            _ = (read() as System.Collections.IEnumerable)?.Cast<object>().ToList();
            return true;
        }
        catch (ExpectedException)
        {
            return false;
        }
    }
}
