using System.Text.Json;
using Trireme.Cluster.Engines;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Engines;

public sealed class EngineFolderTests
{
    [Fact]
    public void The_former_engines_are_a_way_back_unless_their_etcd_could_not_read_the_store()
    {
        using var temporary = new TempDirectory();
        var folder = new EngineFolder(temporary["engines"]);
        Install("3.5.28");
        Assert.Throws<PhaseException>(folder.GoBack);
        Install("3.5.29");
        Install("3.5.30");
        Assert.Equal(2, Directory.GetDirectories(temporary["engines/sets"]).Length);

        folder.GoBack();
        Assert.Equal(new Version(3, 5, 29), folder.Installed()!.VersionOf(Engine.Etcd));

        Install("3.6.1");
        Assert.Contains("snapshot", Assert.Throws<PhaseException>(folder.GoBack).Message, StringComparison.Ordinal);

        Install("3.5.31");
        Assert.Contains("would upgrade etcd", Assert.Throws<PhaseException>(folder.GoBack).Message, StringComparison.Ordinal);

        void Install(string etcd)
        {
            var set = Directory.CreateDirectory(temporary[etcd]).FullName;
            File.WriteAllText(Path.Combine(set, EngineSet.FileName), JsonSerializer.Serialize(new EngineSet(default, "", [new(Engine.Etcd.Package, etcd, "")], []), EngineJson.Default.EngineSet));
            folder.Adopt(set);
        }
    }
}
